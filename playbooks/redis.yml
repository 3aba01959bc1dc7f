---
- name: Redis
  hosts: runs_redis
  become: true
  gather_facts: false
  tags: [redis]
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [redis]
