---
- name: Object store
  hosts: runs_object_store
  become: true
  gather_facts: false
  tags: [object_store]
  vars:
    object_store_keys: "{{ object_store_passwords[govcloud_service] }}"
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [object_store]
