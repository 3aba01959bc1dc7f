---
- name: Application
  hosts: runs_app
  become: true
  vars:
    app_database_password: "{{ app_passwords[govcloud_service] }}"
    app_scans_secret: "{{ object_store_passwords[app_scans.store][app_scans.account] if app_scans else '' }}"
  roles: [app]
