---
- name: Package repository
  hosts: runs_repository
  become: true
  gather_facts: false
  tags: [repository]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles:
    - repository
