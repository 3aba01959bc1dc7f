---
- name: Package repository
  hosts: runs_repository
  become: true
  roles:
    - repository
