---
- name: MySQL
  hosts: runs_mysql
  become: true
  gather_facts: false
  tags: [mysql]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [mysql]
