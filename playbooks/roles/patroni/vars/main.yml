---
# Not configurable: Debian's layout, the topology's ingress rules and the tools depend on these values.
patroni_data_dir: "{{ base_release.postgresql_data }}"
patroni_rest_port: 8008
patroni_postgresql_port: 5432
patroni_pooler_port: 6432
patroni_look: "{{ patroni_found.stdout | from_json }}"
# No node of this cluster is known to have data, so Patroni would create a new database if etcd is empty too.
patroni_is_empty: >-
  {{ not patroni_standby_of and patroni_look.empty | default(false) and ansible_play_hosts_all | map('extract', hostvars)
  | selectattr('patroni_scope', 'equalto', patroni_scope) | selectattr('patroni_found.stdout', 'defined')
  | selectattr('patroni_found.stdout', 'search', '"empty": false') | list | length == 0 }}
# Runs on a repository host, with its volume's mount point and the stanzas. It prints nothing if it cannot tell.
patroni_find_backups: |
  home=/var/lib/pgbackrest/sealed
  [ -d "$home" ] || [ -z "$1" ] || mountpoint -q "$1" || exit
  shift
  for stanza; do
    for full in "$home/backup/$stanza"/*F/backup.manifest; do [ -e "$full" ] && echo found && exit; done
  done
  echo none
patroni_searches: "{{ patroni_searched.results | reject('skipped') }}"
patroni_answers: "{{ dict(patroni_searches | map(attribute='item.0') | zip(patroni_searches | map(attribute='stdout', default=''))) | dict2items }}"
patroni_with_backups: "{{ patroni_answers | selectattr('value', 'equalto', 'found') | map(attribute='key') }}"
patroni_unsearched: "{{ patroni_answers | rejectattr('value', 'in', ['found', 'none']) | map(attribute='key') }}"
patroni_may_initialize: "{{ patroni_is_empty and not patroni_with_backups and not patroni_unsearched }}"
# Includes hosts on which a task has failed: they must be running before another node stops. Only `govcloud deploy
# --limit` can exempt a host from that.
patroni_awaited_hosts: "{{ groups.runs_patroni if govcloud_is_plain_run | default(false) else ansible_play_hosts_all }}"
patroni_standby_count: "{{ patroni_awaited_hosts | map('extract', hostvars, 'patroni_scope') | select('equalto', patroni_scope) | length - 1 }}"
# Longer than the timeouts of patroni_node.py, whose error messages are more specific.
patroni_stall_seconds: "{{ 600 + 3 * patroni_wait_seconds | int }}"
patroni_turn:
  - /usr/bin/python3
  - /usr/local/lib/govcloud/patroni_node.py
  - turn
  - "--standbys={{ patroni_standby_count }}"
  - "--wait={{ patroni_wait_seconds }}"
patroni_dynamic: >-
  {{ patroni_managed | combine({'postgresql': {'parameters': patroni_cluster_parameters},
  'declared_parameters': patroni_cluster_parameters.keys() | sort}, patroni_flow_dynamic if patroni_flow_accounts else {}, recursive=true) }}
patroni_flow_dynamic:
  has_data_flows: true
  # Only the flow agent creates and drops its slots. Patroni would re-create a lost slot, without the changes in between.
  ignore_slots: [{type: logical, plugin: pgoutput}]
  postgresql: {parameters: {wal_level: logical, max_replication_slots: 256}}
patroni_managed:
  ttl: "{{ patroni_ttl }}"
  loop_wait: "{{ patroni_loop_wait }}"
  retry_timeout: "{{ patroni_retry_timeout }}"
  maximum_lag_on_failover: "{{ patroni_maximum_lag_bytes | int }}"
  primary_start_timeout: "{{ patroni_primary_start_timeout }}"
  synchronous_mode: "{{ patroni_synchronous }}"
  synchronous_mode_strict: "{{ patroni_strict }}"
  synchronous_node_count: "{{ patroni_synchronous_copies }}"
  failsafe_mode: true
  member_slots_ttl: "{{ patroni_member_slots_ttl }}"
  slots: "{{ dict(patroni_slots | zip([{'type': 'physical'}] * (patroni_slots | length))) }}"
  postgresql:
    use_pg_rewind: true
    use_slots: true
    parameters:
      max_connections: "{{ patroni_max_connections | int }}"
      wal_level: replica
      hot_standby: "on"
      # Vacuum keeps the rows that readers on a city replica need. The read port never leads to a DR site.
      hot_standby_feedback: "{{ 'off' if patroni_standby_of else 'on' }}"
      wal_log_hints: "on"
      wal_keep_size: "{{ patroni_wal_keep }}"
      max_slot_wal_keep_size: "{{ patroni_slot_keep }}"
      wal_sender_timeout: 5s
      wal_receiver_timeout: 5s
      wal_retrieve_retry_interval: 1s
      tcp_keepalives_idle: 5
      tcp_keepalives_interval: 1
      tcp_keepalives_count: 5
      # Linux applies this limit to a live reader that pauses, too. patroni_sysctl ends connections to unreachable peers.
      tcp_user_timeout: 0
      # Statements, their parameters and the DETAIL of errors quote rows, and logs are shipped and kept for months.
      log_error_verbosity: terse
      log_min_error_statement: panic
      log_parameter_max_length: 0
      password_encryption: scram-sha-256
      ssl: "on"
      ssl_ca_file: /etc/govcloud/tls/ca.crt
      ssl_cert_file: /etc/govcloud/tls/host.crt
      ssl_key_file: /etc/govcloud/tls/host.key
      ssl_min_protocol_version: TLSv1.2
      archive_mode: "{{ 'on' if patroni_archive_command else 'off' }}"
      archive_command: "{{ patroni_archive_command }}"
      archive_timeout: "{{ patroni_archive_timeout if patroni_archive_command else 0 }}"
patroni_standby:
  host: "{{ patroni_standby_of | map(attribute='address') | join(',') }}"
  port: "{{ patroni_postgresql_port }}"
  primary_slot_name: "{{ patroni_standby_slot }}"
  create_replica_methods: [basebackup]
patroni_tls_client: {sslmode: verify-full, sslrootcert: /etc/govcloud/tls/ca.crt}
# Per-node parameters, because the nodes may have different amounts of memory.
patroni_local: "{{ patroni_look.sizing | combine(patroni_local_defaults, patroni_parameters, patroni_audit_parameters if patroni_is_audited else {}) }}"
patroni_trial_parameters: "{{ patroni_local | combine(patroni_cluster_parameters, {'max_connections': patroni_max_connections, 'logging_collector': 'off'}) }}"
patroni_is_audited: "{{ audit_engine | default('') | length > 0 }}"
patroni_audit_packages: "{{ [base_release.postgresql_package ~ '-pgaudit'] if patroni_is_audited else [] }}"
# The audit agent reads this log, erases it, and passes the ordinary messages on to the journal.
patroni_audit_parameters:
  shared_preload_libraries: "{{ [patroni_parameters.shared_preload_libraries | default(''), 'pgaudit'] | select | join(',') }}"
  pgaudit.log: ddl,role
  log_connections: "on"
  logging_collector: "on"
  log_destination: jsonlog
  log_directory: /run/postgresql/audit
  log_filename: postgresql.log
  log_rotation_age: 0
  log_rotation_size: 0
  log_timezone: UTC
# One host of each service tries new parameters: a replica, if the play reached one.
patroni_trial_host: >-
  {% set hosts = ansible_play_hosts | map('extract', hostvars) | selectattr('govcloud_service', 'equalto', govcloud_service) -%}
  {{ (hosts | rejectattr('patroni_found.stdout', 'search', '"leads": true') | list + hosts)[0].inventory_hostname }}
patroni_local_defaults:
  unix_socket_directories: /var/run/postgresql
  log_checkpoints: "on"
  log_lock_waits: "on"
  # A login that hangs occupies a connection slot, by default for a minute.
  authentication_timeout: 10s
  # By default, crash recovery first calls fsync on every file, and even an empty database has 300.
  recovery_init_sync_method: syncfs
patroni_moving:
  - /usr/bin/python3
  - "{{ patroni_tools }}/data_disk.py"
  - move
  - "--volume={{ disk_volume }}"
  - "--path={{ disk_path }}"
  - --units=patroni
  - "--stop=/usr/bin/python3 {{ patroni_tools }}/patroni_node.py stop --wait={{ patroni_wait_seconds }}"
  - "--start=/usr/bin/python3 {{ patroni_tools }}/patroni_node.py start --wait={{ patroni_wait_seconds }}"
patroni_owners: "{{ patroni_databases | map(attribute='owner') | unique }}"
patroni_tools: /usr/local/lib/govcloud
patroni_sysctl: |
  # Data that a peer does not acknowledge for about 13 s ends the connection, and with it the session's locks.
  -net.ipv4.tcp_retries2 = 5
  # The WAL receiver tries its upstream hosts in turn and has no connect timeout. By default, a lost site costs it 127 s.
  -net.ipv4.tcp_syn_retries = 2
  # The boot guard pings as postgres. Since Debian 13, ping has no capability of its own and depends on this range.
  -net.ipv4.ping_group_range = 0 65534
patroni_first_files:
  - {path: /etc/sysctl.d/61-govcloud-postgresql.conf, content: "{{ patroni_sysctl }}", restart: systemd-sysctl}
  - {path: /etc/sysusers.d/govcloud-postgres.conf, content: "m postgres govcloud-tls\n", run: [systemd-sysusers]}
  - {path: /usr/local/sbin/patronictl, mode: "0755", content: "{{ lookup('ansible.builtin.file', 'patronictl', rstrip=false) }}"}
  - {path: /etc/patroni/archives.json, content: "{{ patroni_archives | to_json }}\n"}
# A drop-in that takes effect at the next start, so changing it restarts no database.
patroni_boot: |
  [Service]
  # By default, systemd stops Patroni when the kernel kills one backend for its memory.
  OOMPolicy=continue
  RuntimeDirectory=patroni
  RuntimeDirectoryPreserve=yes
  ExecStart=
  ExecStart=/usr/bin/python3 {{ patroni_tools }}/patroni_boot.py --scope={{ patroni_scope }}
  {%- for option, hosts in patroni_boot_asks.items() if hosts %} --{{ option }}={{ hosts | map(attribute='address') | join(',') }}{% endfor %}
  {%- if patroni_shared_etcd %} --shared-etcd{% endif %} -- {{ patroni_tools }}/patroni_guard.py /etc/patroni/patroni.yml
patroni_boot_asks:
  peers: "{{ patroni_peers | difference(patroni_others) | rejectattr('address', 'equalto', patroni_address) }}"
  store: "{{ patroni_etcd }}"
  others: "{{ patroni_others }}"
patroni_settings_files:
  - {path: /etc/patroni/initdb, content: "{{ 'allowed' if patroni_may_initialize else 'refused' }}\n"}
  - {path: /etc/systemd/system/govcloud-catchup.service, content: "{{ lookup('ansible.builtin.file', 'govcloud-catchup.service', rstrip=false) }}"}
  - {path: /etc/systemd/system/govcloud-catchup.timer, content: "{{ lookup('ansible.builtin.file', 'govcloud-catchup.timer', rstrip=false) }}"}
  - path: /etc/patroni/patroni.yml
    owner: postgres
    group: postgres
    mode: "0600"
    content: "{{ lookup('govcloud_template', 'patroni.yml.j2') }}"
  - {path: /etc/govcloud/patroni.json, mode: "0600", content: "{{ lookup('govcloud_template', 'patroni.json.j2') }}"}
  - path: /etc/systemd/system/patroni.service
    content: "{{ lookup('govcloud_template', 'patroni.service.j2') }}"
    # The volume may come from a server on which postgres had a different uid.
    run: [find, /var/lib/postgresql, -maxdepth, "1", -exec, chown, -h, "postgres:", "{}", +]
  - {path: /etc/systemd/system/patroni.service.d/boot.conf, content: "{{ patroni_boot }}"}
patroni_limits_files:
  - path: /etc/systemd/system/govcloud-database-limits.service
    content: "{{ lookup('ansible.builtin.file', 'govcloud-database-limits.service', rstrip=false) }}"
patroni_tenant_files:
  - {path: /etc/systemd/system/govcloud-tenant-watch.service, content: "{{ lookup('govcloud_template', 'tenant-watch.service.j2') }}"}
patroni_pooler_unit: |
  [Unit]
  StartLimitIntervalSec=0
  [Service]
  Restart=always
  RestartSec=1
  LimitNOFILE=131072
  # SIGINT would wait for open transactions while refusing new ones.
  KillSignal=SIGQUIT
  # PgBouncer before 1.23 has no handler for it: that is no failure, and a core dump would hold passwords.
  SuccessExitStatus=SIGQUIT
  LimitCORE=0
  {% if patroni_is_audited %}
  StandardError=append:/run/postgresql/audit/pgbouncer.log
  {% endif %}
patroni_pooler_files:
  - {path: /etc/systemd/system/pgbouncer.service.d/govcloud.conf, content: "{{ patroni_pooler_unit }}"}
  # The same rules as PostgreSQL's own, which sees every pooled client as local.
  - path: /etc/pgbouncer/hba.conf
    content: |
      {% for database, network in patroni_databases | product(patroni_clients) %}
      hostssl {{ database.name }} {{ database.owner }} {{ network }} scram-sha-256
      {% endfor %}
    run: &reload_pooler [systemctl, try-reload-or-restart, pgbouncer]
  - path: /etc/pgbouncer/userlist.txt
    owner: postgres
    group: postgres
    mode: "0600"
    content: |
      {% for owner in patroni_owners %}
      "{{ owner }}" "{{ patroni_passwords[owner] | replace('"', '""') }}"
      {% endfor %}
    run: *reload_pooler
  - path: /etc/pgbouncer/pgbouncer.ini
    content: "{{ lookup('govcloud_template', 'pgbouncer.ini.j2') }}"
    run: *reload_pooler
patroni_flow_settings:
  flows: "{{ patroni_flows }}"
  accounts: "{{ patroni_flow_accounts }}"
  passwords: "{{ flow_passwords[govcloud_service] if patroni_flow_accounts else {} }}"
patroni_flow_files:
  - {path: /etc/patroni/flows.json, owner: postgres, group: postgres, mode: "0600", content: "{{ patroni_flow_settings | to_json }}\n"}
  - {path: /etc/systemd/system/govcloud-flows.service, content: "{{ lookup('ansible.builtin.file', 'govcloud-flows.service', rstrip=false) }}"}
# Naming the imported role's folder makes `deploy` notice a change to it.
patroni_audit_role: "{{ role_path ~ '/../audit' }}"
