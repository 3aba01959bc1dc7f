---
- name: Etcd
  hosts: runs_etcd
  become: true
  gather_facts: false
  tags: [etcd]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [etcd]
