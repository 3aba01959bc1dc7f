---
- name: Failover agent
  hosts: runs_failover
  become: true
  roles: [failover]
