---
- name: Departments' applications
  hosts: runs_application
  become: true
  roles: [application]
