---
- name: Failover agent
  hosts: runs_failover
  become: true
  gather_facts: false
  tags: [failover]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [failover]
