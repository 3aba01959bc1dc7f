---
- name: Create the service account
  govcloud_host:
    files: "{{ app_account_files }}"
- name: Install the libraries
  govcloud_run:
    argv: [/usr/local/sbin/govcloud-venv, /opt/govcloud/app, app]
  register: app_libraries
  changed_when: "'changed' in app_libraries.stdout"
- name: Predict an update of the Python packages
  govcloud_host:
    files:
      - path: /opt/govcloud/app/requirements.sha256
        content: "{{ lookup('ansible.builtin.file', app_requirements, rstrip=false) | hash('sha256') }}"
  vars:
    app_requirements: "{{ hostvars[base_repositories[0].name].repository_bundle }}{{ base_release.folder }}/requirements/app.txt"
  check_mode: true
  when: ansible_check_mode
- name: Install the program and its settings
  govcloud_host:
    folders: [{path: /etc/govcloud/app, group: govcloud-app, mode: "0750"}]
    files: "{{ app_program_files + app_written_files }}"
    exact: ["{{ app_program }}"]
- name: Start or restart the service, one instance at a time
  govcloud_host:
    serve: {govcloud-app: "{{ app_reads }}"}
  throttle: 1
