---
- name: Create the service account
  govcloud_host:
    host_package: true
    files: "{{ app_account_files }}"
- name: Install the libraries
  govcloud_run:
    argv: [/usr/local/sbin/govcloud-venv, /opt/govcloud/app, app, "--imports=hypercorn.asyncio,jinja2,obstore,psycopg_pool,starlette.applications"]
  register: app_libraries
  changed_when: "'changed' in app_libraries.stdout"
- name: Keep the running version if another host could not build the new one
  ansible.builtin.assert:
    that: app_failed_hosts | length == 0
    fail_msg: >-
      The new Python packages could not be built on {{ app_failed_hosts | join(', ') }}, so this host was not switched.
      Repair that, then deploy again
    quiet: true
  vars:
    app_failed_hosts: >-
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('govcloud_service', 'equalto', govcloud_service)
      | selectattr('app_libraries.rc', 'defined') | selectattr('app_libraries.rc') | map(attribute='inventory_hostname') | list }}
  when: "'pending' in app_libraries.stdout | default('')"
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
    files:
      - path: /opt/govcloud/app.switched
        content: "govcloud-venv removes this file when new packages wait for the service's restart.\n"
        run: [/usr/local/sbin/govcloud-venv, /opt/govcloud/app, --switch]
    serve: {govcloud-app: "{{ app_reads }}"}
  throttle: 1
