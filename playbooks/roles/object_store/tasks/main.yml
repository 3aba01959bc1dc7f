---
- name: Install the object store's program and settings
  govcloud_host:
    host_package: true
    packages: [haproxy, python3-venv, rsync]
    files: "{{ object_store_account_files + object_store_server_files + object_store_files }}"
- name: Install Swift
  govcloud_run:
    argv: [/usr/local/sbin/govcloud-venv, /opt/govcloud/object-store, object_store, "--imports=swift.proxy.server,swift.obj.server"]
  register: object_store_libraries
  changed_when: "'changed' in object_store_libraries.stdout"
- name: Keep the running version if another host could not build the new one
  ansible.builtin.assert:
    that: object_store_failed_hosts | length == 0
    fail_msg: >-
      The new Python packages could not be built on {{ object_store_failed_hosts | join(', ') }}, so this host was not switched.
      Repair that, then deploy again
    quiet: true
  vars:
    object_store_failed_hosts: >-
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('govcloud_service', 'equalto', govcloud_service)
      | selectattr('object_store_libraries.rc', 'defined') | selectattr('object_store_libraries.rc') | map(attribute='inventory_hostname') | list }}
  when: "'pending' in object_store_libraries.stdout | default('')"
- name: Predict an update of the Python packages
  govcloud_host:
    files:
      - path: /opt/govcloud/object-store/requirements.sha256
        content: "{{ lookup('ansible.builtin.file', object_store_requirements, rstrip=false) | hash('sha256') }}"
  vars:
    object_store_requirements: "{{ hostvars[base_repositories[0].name].repository_bundle }}{{ base_release.folder }}/requirements/object_store.txt"
  check_mode: true
  when: ansible_check_mode
- name: Start or restart the object store, one server at a time
  govcloud_host:
    folders: "{{ object_store_folders }}"
    exact: [/opt/govcloud/object-store-program]  # Releases without a host package kept their code here.
    files:
      - path: /opt/govcloud/object-store.switched
        content: "govcloud-venv removes this file when new packages wait for the service's restart.\n"
        run: [/usr/local/sbin/govcloud-venv, /opt/govcloud/object-store, --switch]
    serve: "{{ object_store_units }}"
  throttle: 1
# Objects and backups share the volume, so both stop for the last copy. The next play starts the backup timers again.
- name: Move objects and backups from the root disk to the volume
  govcloud_run:
    job: data-disk
    argv:
      - /usr/bin/python3
      - /usr/local/lib/govcloud/data_disk.py
      - move
      - "--volume={{ disk_volume }}"
      - "--path={{ disk_path }}"
      - "--units={{ disk_units | join(',') }}"
      - --stop=systemctl stop govcloud-objects pgbackrest.* govcloud-backup-*
      - --start=systemctl start --all govcloud-objects pgbackrest.*
  register: object_store_moved
  changed_when: "'changed' in object_store_moved.stdout"
  when: disk_move | default(false) and disk_volume is defined
  throttle: 1
