---
- name: Install the programs and settings of a MySQL host
  govcloud_host:
    host_package: true
    packages: ["{{ mysql_libaio }}", libncurses6, libnuma1, python3-pymysql, restic, tzdata, xz-utils, zstd]
    files: "{{ mysql_files }}"
- name: Install MySQL
  govcloud_run:
    argv: ["{{ mysql_command }}", install]
  register: mysql_installed
  changed_when: mysql_installed.stdout is search('"result". true')
- name: Create the account of a new member
  govcloud_run:
    argv: ["{{ mysql_command }}", admit]
  register: mysql_admitted
  changed_when: mysql_admitted.stdout is search('"result". true')
- name: Configure and start MySQL and its agent
  govcloud_host:
    folders:
      - {path: /var/lib/mysql, owner: mysql, group: mysql, mode: "0700", whole: true}
      - {path: /var/lib/mysql/work, owner: mysql, group: mysql, mode: "0700"}
    files: "{{ mysql_server_files }}"
    serve:
      govcloud-mysql: []
      govcloud-mysql-agent:
        - /usr/local/lib/govcloud/mysql_agent.py
        - /etc/govcloud/mysql/settings.json
        - /etc/systemd/system/govcloud-mysql-agent.service
      govcloud-mysql-backup.timer: []
- name: Start the audit agent
  ansible.builtin.import_role: {name: audit}
  when: audit_engine | length > 0
- name: Stop the audit agent if the database is no longer audited
  ansible.builtin.import_role: {name: audit, tasks_from: retire}
- name: Wait for the group, and create the databases and accounts
  govcloud_run:
    job: mysql-accounts
    argv: ["{{ mysql_command }}", accounts, '{"if_empty": "skip"}']
  register: mysql_accounts
  changed_when: mysql_accounts.stdout is search('"result". true')
- name: Predict the restart
  govcloud_predict: {program: mysql.install, settings: {packages: "{{ mysql_packages }}"}}
  when: ansible_check_mode
- name: Restart the replicas whose settings have changed, one at a time
  govcloud_run:
    job: mysql-restart
    argv: ["{{ mysql_command }}", restart, '{"may_be_primary": false}']
  register: mysql_replica
  changed_when: mysql_replica.stdout is search('"result". true')
  throttle: 1
- name: Switch over and restart the primary if its settings have changed
  govcloud_run:
    job: mysql-restart
    argv: ["{{ mysql_command }}", restart, '{"may_be_primary": true}']
  register: mysql_primary
  changed_when: mysql_primary.stdout is search('"result". true')
  throttle: 1
