---
- name: Departments' applications
  hosts: runs_application
  become: true
  gather_facts: false
  tags: [application]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [application]
