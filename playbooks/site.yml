---
# Brings every host of the cloud to what the topology declares. Imported playbooks can be run alone;
# a play may also be written here directly.
- name: Repository
  ansible.builtin.import_playbook: repository.yml
- name: Base
  ansible.builtin.import_playbook: base.yml
- name: Disk
  ansible.builtin.import_playbook: disk.yml
- name: Etcd
  ansible.builtin.import_playbook: etcd.yml
- name: Patroni
  ansible.builtin.import_playbook: patroni.yml
- name: Object store
  ansible.builtin.import_playbook: object_store.yml
- name: Backup
  ansible.builtin.import_playbook: backup.yml
- name: Proxy
  ansible.builtin.import_playbook: haproxy.yml
- name: Failover agent
  ansible.builtin.import_playbook: failover.yml
- name: Names
  ansible.builtin.import_playbook: dns.yml
- name: Application
  ansible.builtin.import_playbook: app.yml
- name: Departments' applications
  ansible.builtin.import_playbook: application.yml
- name: Monitoring
  hosts: runs_monitoring
  become: true
  roles: [monitoring]
- name: Logs and metrics for monitoring
  hosts: runs_telemetry
  become: true
  roles: [telemetry]
