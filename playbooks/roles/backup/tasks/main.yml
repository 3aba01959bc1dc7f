---
- name: Install pgBackRest and run its TLS server
  when: backup_client or backup_server
  govcloud_host:
    host_package: true
    packages: "{{ ['pgbackrest'] + ([base_release.postgresql_package] + backup_packages if backup_server else []) }}"
    folders: "{{ backup_folders if backup_server else [] }}"
    files: "{{ backup_files + (backup_server_files if backup_server else backup_client_files) }}"
    serve: "{{ {'pgbackrest': backup_reads} | combine({'govcloud-archive': backup_sender_reads} if backup_client else {}) }}"
- name: Set up the backup repository
  when: backup_server
  ansible.builtin.import_tasks: server.yml
