---
- name: Base system
  hosts: all
  become: true
  gather_facts: false
  tags: [base]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles:
    - base
