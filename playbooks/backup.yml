---
- name: Backup
  hosts: runs_backup
  become: true
  gather_facts: false
  tags: [backup]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [backup]
