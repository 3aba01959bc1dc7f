---
# Brings every host of the cloud to what the topology declares. Each play is tagged with the name of its role, and
# imported playbooks can be run alone. See docs/how-to/ansible.md.
#
# ansible-playbook runs the plays in this order. `govcloud deploy` runs the tracks of one stage at the same time, each
# track in this order. A play without a stage runs after all plays above it. The stage `plain` is only for ansible-playbook.
- name: Inventory
  hosts: localhost
  gather_facts: false
  tags: [always]
  vars: {govcloud_stage: plain}
  tasks:
    # By default, Ansible only warns about an inventory that fails, and then reports success.
    - name: Require an inventory
      ansible.builtin.assert:
        that: groups.all | length > 0
        fail_msg: The inventory has no hosts. Fix the error above, or add `-i {{ playbook_dir }}/inventory.py`.
        quiet: true
- name: Repository
  ansible.builtin.import_playbook: repository.yml
- name: Base
  ansible.builtin.import_playbook: base.yml
- name: Disk
  ansible.builtin.import_playbook: disk.yml
- name: Etcd
  ansible.builtin.import_playbook: etcd.yml
  vars: {govcloud_stage: platform, govcloud_track: database}
- name: Patroni
  ansible.builtin.import_playbook: patroni.yml
  vars: {govcloud_stage: platform, govcloud_track: database}
- name: MySQL
  ansible.builtin.import_playbook: mysql.yml
  vars: {govcloud_stage: platform, govcloud_track: database}
- name: Proxy
  ansible.builtin.import_playbook: haproxy.yml
  vars: {govcloud_stage: platform, govcloud_track: database}
- name: Names
  ansible.builtin.import_playbook: dns.yml
  vars: {govcloud_stage: platform, govcloud_track: database}
- name: Object store
  ansible.builtin.import_playbook: object_store.yml
  vars: {govcloud_stage: platform, govcloud_track: store}
- name: Redis
  ansible.builtin.import_playbook: redis.yml
  vars: {govcloud_stage: platform, govcloud_track: store}
# This needs the object store, which has the backups, and the applications need its accounts.
- name: First MySQL databases
  hosts: runs_mysql
  become: true
  gather_facts: false
  tags: [mysql]
  tasks:
    - name: Create the databases
      ansible.builtin.import_role: {name: mysql, tasks_from: databases}
      when: mysql_databases | length > 0
- name: Failover agent
  ansible.builtin.import_playbook: failover.yml
  vars: {govcloud_stage: services, govcloud_track: protection}
- name: Backup
  ansible.builtin.import_playbook: backup.yml
  vars: {govcloud_stage: services, govcloud_track: protection}
- name: First MySQL backup
  hosts: runs_mysql
  become: true
  gather_facts: false
  tags: [backup, mysql]
  vars: {govcloud_stage: services, govcloud_track: protection}
  tasks:
    - name: Back up
      ansible.builtin.import_role: {name: mysql, tasks_from: backup}
- name: Application
  ansible.builtin.import_playbook: app.yml
  vars: {govcloud_stage: services, govcloud_track: demo}
- name: Departments' applications
  ansible.builtin.import_playbook: application.yml
  vars: {govcloud_stage: services, govcloud_track: departments}
- name: Monitoring
  hosts: runs_monitoring
  become: true
  gather_facts: false
  tags: [monitoring]
  vars: {govcloud_stage: services, govcloud_track: monitoring}
  roles: [monitoring]
- name: Logs and metrics for monitoring
  hosts: runs_telemetry
  become: true
  gather_facts: false
  tags: [telemetry]
  roles: [telemetry]
- name: Record the configured hosts
  hosts: all
  gather_facts: false
  tags: [always]
  vars: {govcloud_stage: plain}
  tasks:
    - name: Release the lock
      govcloud_lock: {state: released, completed: true}
