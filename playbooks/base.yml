---
- name: Base system
  hosts: all
  become: true
  roles:
    - base
