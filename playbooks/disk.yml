---
- name: Disk
  hosts: runs_disk
  become: true
  gather_facts: false
  tags: [disk]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [disk]
