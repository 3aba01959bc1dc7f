---
- name: Redis
  hosts: runs_redis
  become: true
  roles: [redis]
