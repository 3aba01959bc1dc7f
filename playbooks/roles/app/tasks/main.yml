---
- name: Create the service account
  govcloud_host:
    files: "{{ app_account_files }}"
- name: Install the libraries
  govcloud_run:
    argv: [/usr/local/sbin/govcloud-venv, /opt/govcloud/app, app]
  register: app_libraries
  changed_when: "'changed' in app_libraries.stdout"
- name: Install the program and its settings
  govcloud_host:
    folders: [{path: /etc/govcloud/app, group: govcloud-app, mode: "0750"}]
    files: "{{ app_program_files + app_written_files }}"
    exact: ["{{ app_program }}"]
- name: Start or restart the service, one instance at a time
  govcloud_host:
    serve: {govcloud-app: "{{ app_reads }}"}
  throttle: 1
