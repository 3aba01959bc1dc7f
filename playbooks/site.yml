---
# Brings every host of the cloud to what the topology declares. Imported playbooks can be run alone;
# a play may also be written here directly.
#
# ansible-playbook runs the plays in this order. `govcloud deploy` runs the tracks of one stage at the same time, each
# track in this order. A play without a stage runs after all plays above it.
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
- name: Failover agent
  ansible.builtin.import_playbook: failover.yml
  vars: {govcloud_stage: services, govcloud_track: protection}
- name: Backup
  ansible.builtin.import_playbook: backup.yml
  vars: {govcloud_stage: services, govcloud_track: protection}
- name: First MySQL backup
  hosts: runs_mysql
  become: true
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
  vars: {govcloud_stage: services, govcloud_track: monitoring}
  roles: [monitoring]
- name: Logs and metrics for monitoring
  hosts: runs_telemetry
  become: true
  roles: [telemetry]
