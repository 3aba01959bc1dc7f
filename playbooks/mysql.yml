---
- name: MySQL
  hosts: runs_mysql
  become: true
  roles: [mysql]
