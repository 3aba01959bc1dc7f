---
- name: Names
  hosts: runs_dns
  become: true
  gather_facts: false
  tags: [dns]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [dns]
