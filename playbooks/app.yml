---
- name: Application
  hosts: runs_app
  become: true
  gather_facts: false
  tags: [app]
  vars:
    app_database_password: "{{ app_passwords[govcloud_service] }}"
    app_scans_secret: "{{ object_store_passwords[app_scans.store][app_scans.account] if app_scans else '' }}"
  pre_tasks:
    - {name: Lock the cloud, govcloud_lock: {state: held}, tags: [always]}
  roles: [app]
