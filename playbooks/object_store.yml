---
- name: Object store
  hosts: runs_object_store
  become: true
  vars:
    object_store_keys: "{{ object_store_passwords[govcloud_service] }}"
  roles: [object_store]
