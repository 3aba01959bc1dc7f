---
- name: Read the state of the pgBackRest stanzas
  govcloud_run:
    argv: [pgbackrest, info, --output=json]
  become: true
  become_user: postgres
  register: backup_info
  changed_when: false
  check_mode: false
# If the cluster has no primary, the stanza is created from the standby's files.
- name: Create the missing stanzas
  govcloud_run:
    argv: [pgbackrest, "--stanza={{ item }}", "{{ '--no-online' if item in backup_following else '--online' }}", stanza-create]
  become: true
  become_user: postgres
  loop: "{{ backup_unknown }}"
  throttle: 1
  register: backup_created
  # The database already archives. Its attempts hold the stanza's lock for a moment, and pgBackRest then exits with 50.
  until: backup_created.rc | default(0) != 50
  retries: 20
  delay: 1
  changed_when: true
- name: Verify that WAL is archived
  govcloud_run:
    argv: [pgbackrest, "--stanza={{ item }}", check]
  become: true
  become_user: postgres
  loop: "{{ backup_unknown | difference(backup_following) }}"
  register: backup_checked
  # The primary may have just changed, and its archiver pauses for a minute after a failure.
  until: backup_checked is success
  retries: 4
  delay: 15
  changed_when: false
- name: Move the backups from the root disk to the volume
  govcloud_run:
    argv:
      - /usr/bin/python3
      - /usr/local/lib/govcloud/data_disk.py
      - move
      - "--volume={{ disk_volume }}"
      - "--path={{ disk_path }}"
      - --units=pgbackrest
      - --stop=systemctl stop pgbackrest govcloud-backup-* govcloud-scratch@*
      - --start=systemctl start pgbackrest
    job: data-disk
  register: backup_moved
  changed_when: "'changed' in backup_moved.stdout"
  when: disk_move | default(false) and disk_volume is defined
- name: Enable the backup timers
  govcloud_host:
    serve: "{{ dict((['govcloud-backup-budget.timer', 'govcloud-backup-report.timer'] + backup_timers) | zip_longest([], fillvalue=[])) }}"
- name: Make the first backup in the background
  ansible.builtin.systemd_service:
    name: "govcloud-backup-full@{{ item }}.service"
    state: started
    no_block: true
  loop: "{{ backup_empty }}"
