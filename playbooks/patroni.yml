---
- name: Patroni
  hosts: runs_patroni
  become: true
  gather_facts: false
  tags: [patroni]
  vars:
    patroni_passwords: "{{ database_passwords[govcloud_service] }}"
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [patroni]
