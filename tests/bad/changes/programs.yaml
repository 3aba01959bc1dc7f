# A file of the application `notes`, which has the folder /srv/notes/uploads.
# Each text under `fails` causes exactly the rule's finding, and each under `passes` none. `job` runs the file.
- rule: T875
  file: etc/systemd/system/notes.service.j2
  fails:
    - "[Service]\nUser=root\nExecStart=/opt/notes/run"
    - "[Service]\nUser = 0\nExecStart=/opt/notes/run"
    - "[Service]\n#User=notes\nExecStart=/opt/notes/run"
    - "[Unit]\nUser=notes\n[Service]\nExecStart=/opt/notes/run"
    - "[Service]\nUser=notes\nExecStart=+/opt/notes/run"
    - "[Service]\nUser=notes\nExecStart=/usr/bin/sudo /opt/notes/run"
    - "[Service]\nUser=notes\nSupplementaryGroups=adm disk"
    - "[Service]\nUser=notes\nAmbientCapabilities=CAP_SYS_ADMIN"
  passes:
    - "[Service]\nUser=notes\nExecStartPre=+/bin/mkdir -p /run/notes\nAmbientCapabilities=CAP_NET_BIND_SERVICE"
    - "[Service]\nDynamicUser=yes\nExecStart=/opt/notes/run"
    - "[Service]\nExecStart=/usr/sbin/runuser -u notes /opt/notes/run"
- rule: T875
  file: etc/systemd/system/notes.service.d/local.conf
  fails: ["[Service]\nUser=root", "[Service]\nUser="]
  passes: ["[Service]\nLimitNOFILE=65536"]
- {rule: T875, file: etc/cron.d/notes, fails: ["0 3 * * * root /opt/notes/report"], passes: ["0 3 * * * notes /opt/notes/report"]}
- rule: T876
  file: etc/notes/application.yml.j2
  fails:
    - "sslmode: disable"
  passes:
    - "sslmode: {{ db.sslmode }}"
    - "# sslmode: disable"
    - "database:\n  ssl: true\nserver:\n  ssl:\n    enabled: false"
    - "dsn: host=/run/cache sslmode=disable"
    - "insecure_skip_verify: false"
- rule: T880
  file: opt/notes/nightly.j2
  job: [/opt/notes/nightly]
  fails:
    - "rm -rf /srv/notes/uploads/*"
    - "find {{ uploads.path }} -mtime +30 -delete"
    - "find /srv/notes/uploads -type f | xargs rm"
    - "psql -c 'TRUNCATE notes'"
    - "psql -c 'drop table if exists notes'"
    - "psql -c 'ALTER TABLE notes DROP COLUMN body'"
  passes:
    - "psql <<END\nDELETE FROM notes\nWHERE expired;\nEND"
    - "rm -rf /var/cache/notes/*"
    - "find /srv/notes/uploads/tmp -mtime +1 -delete"
    - "find /srv/notes/uploads -name '*.tmp' -delete"
    - "tar cf /var/backups/a.tar /srv/notes/uploads && rm -f /var/backups/old.tar"
    - "psql -c 'DELETE FROM user_sessions WHERE expires < now()'"
    - "truncate -s 0 /var/log/notes/access.log"
    - "echo 'Starting to truncate the report'"
    - "# rm -rf /srv/notes/uploads"
- {rule: T880, file: opt/notes/web.py, fails: [], passes: ["query('DELETE FROM notes WHERE id = %s', number)"]}
- rule: T823
  file: etc/notes/notes.conf.j2
  fails:
    - "password: {{ 'hunter' }}"
    - "password: {{ other | default('hunter') }}"
    - "password: ${DB_PASSWORD:hunter}"
    - 'password: "notes_password"'
    - 'password: "%hunter{"'
    - "api_key: changeme"
    - "jwt:\n  key: opensesame"
    - '<property name="password">hunter</property>'
    - "admin:$2y$10$MadeUpHashMadeUpHashMadeUpHash"
  passes:
    - 'password: "{{ db.password }}"'
    - "password: {{ token | default('') }}"
    - "password: ${DB_PASSWORD}"
    - "private_key: /etc/notes/key.pem"
    - "password_min_length: 12"
    - "api_key_header: X-Api-Key"
    - "sort_key: created"
    - "fastcgi_pass 127.0.0.1:9000;"
- {rule: T823, file: etc/notes/secret_key.txt.j2, fails: [opensesame], passes: ["{{ token }}"]}
- {rule: T823, file: etc/notes/.pgpass.j2, fails: ["*:*:notes:notes:hunter"], passes: ["*:*:notes:notes:{{ db.password }}"]}
- {rule: T823, file: opt/notes/config.php, fails: ["define('DB_PASSWORD', 'hunter');"], passes: ["define('DB_PASSWORD', getenv('DB_PASSWORD'));"]}
