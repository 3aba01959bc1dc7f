---
mysql_command: /usr/local/sbin/govcloud-mysql
mysql_backup_secrets:
  passphrase: "{{ backup_passphrase }}"
  secret_key: "{{ object_store_passwords[mysql_backup.store][mysql_backup.account] if mysql_backup else '' }}"
# mysql_options has the time zone that a new service would get.
mysql_deployed_options:
  default_time_zone: "{{ database_time_zones[govcloud_service] | default(mysql_options.default_time_zone) }}"
mysql_settings:
  name: "{{ inventory_hostname }}"
  is_dr: "{{ govcloud_site_role == 'dr' }}"
  members: "{{ mysql_members | items2dict(key_name='name', value_name='address') }}"
  needs_second_site: "{{ mysql_needs_second_site }}"
  databases: "{{ mysql_databases }}"
  lower_case_table_names: "{{ mysql_options.lower_case_table_names | string }}"
  packages: "{{ mysql_packages }}"
  repositories: "{{ base_repositories | map(attribute='url') }}"
  passwords: "{{ database_passwords[govcloud_service] }}"
  backup: "{{ mysql_backup | combine(mysql_backup_secrets) if mysql_backup else {} }}"
mysql_files:
  - {path: /etc/sysusers.d/govcloud-mysql.conf, content: "u mysql - - /var/lib/mysql\nm mysql govcloud-tls\n", run: [systemd-sysusers]}
  - {path: /etc/govcloud/mysql/settings.json, mode: "0600", content: "{{ mysql_settings | to_json }}\n"}
mysql_server_files:
  - path: /etc/govcloud/mysql/my.cnf
    content: "{{ lookup('govcloud_template', 'my.cnf.j2') }}"
    check: ["{{ mysql_command }}", check-configuration, '{"path": "%s"}']
  - {path: /etc/systemd/system/govcloud-mysql.service, content: "{{ lookup('file', 'govcloud-mysql.service') }}\n"}
  - {path: /etc/systemd/system/govcloud-mysql-agent.service, content: "{{ lookup('file', 'govcloud-mysql-agent.service') }}\n"}
  - {path: /etc/systemd/system/govcloud-mysql-backup.service, content: "{{ lookup('file', 'govcloud-mysql-backup.service') }}\n"}
  - {path: /etc/systemd/system/govcloud-mysql-backup.timer, content: "{{ lookup('file', 'govcloud-mysql-backup.timer') }}\n"}
# Naming the imported role's folder makes `deploy` notice a change to it.
mysql_audit_role: "{{ role_path ~ '/../audit' }}"
