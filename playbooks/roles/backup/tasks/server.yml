---
- name: Look at what is kept
  govcloud_run:
    argv: [pgbackrest, info, --output=json]
  become: true
  become_user: postgres
  register: backup_info
  changed_when: false
  check_mode: false
# where there is no primary, the name is made from the files of the standby alone
- name: Make the clusters known
  govcloud_run:
    argv: [pgbackrest, "--stanza={{ item }}", "{{ '--no-online' if item in backup_following else '--online' }}", stanza-create]
  become: true
  become_user: postgres
  loop: "{{ backup_unknown }}"
  throttle: 1
  changed_when: true
- name: Prove that the log arrives
  govcloud_run:
    argv: [pgbackrest, "--stanza={{ item }}", check]
  become: true
  become_user: postgres
  loop: "{{ backup_unknown | difference(backup_following) }}"
  register: backup_checked
  # the primary may have moved a moment ago, and its archiver rests for a minute after it failed
  until: backup_checked is success
  retries: 4
  delay: 15
  changed_when: false
- name: Take the backups from the root disk to the volume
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
- name: Back up by timer
  govcloud_host:
    serve: "{{ dict((['govcloud-backup-budget.timer', 'govcloud-backup-report.timer'] + backup_timers) | zip_longest([], fillvalue=[])) }}"
- name: Make the first backup in the background
  ansible.builtin.systemd_service:
    name: "govcloud-backup-full@{{ item }}.service"
    state: started
    no_block: true
  loop: "{{ backup_empty }}"
