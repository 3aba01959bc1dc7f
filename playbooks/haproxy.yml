---
- name: Proxy
  hosts: runs_haproxy
  become: true
  gather_facts: false
  tags: [haproxy]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [haproxy]
