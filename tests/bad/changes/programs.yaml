# A file of the application `notes`, which has the folder /srv/notes/uploads, 1 GiB of memory and 20 connections.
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
    - "PGSSLMODE=prefer"
    - '"SSL_MODE": "allow"'
    - "url: {{ db.jdbc_url }}&ssl=false"
    - "url: {{ db.url | replace('verify-full', 'disable') }}"
    - "url: jdbc:postgresql://{{ db.host }}/a?sslfactory=org.postgresql.ssl.NonValidatingFactory"
    - "database:\n  host: {{ db.host }}\n  ssl: false"
    - "DB_SSL=off"
    - "ssl: {rejectUnauthorized: false}"
    - "insecure_skip_verify: true"
  passes:
    - "sslmode: {{ db.sslmode }}"
    - "# sslmode: disable"
    - "database:\n  ssl: true\nserver:\n  ssl:\n    enabled: false"
    - "dsn: host=/run/cache sslmode=disable"
    - "insecure_skip_verify: false"
- rule: T877
  file: etc/notes/environment
  fails: ["JAVA_OPTS=-Xms256m -Xmx4g", "JAVA_OPTS=-Xmx1024M", "JAVA_OPTS=-XX:MaxRAMPercentage=100", "NODE_OPTIONS=--max-old-space-size=4096", "ES_HEAP_SIZE=8g", "maxmemory 2gb"]
  passes: ["JAVA_OPTS=-Xmx768m", "JAVA_OPTS=-Xmx536870912 -XX:MaxRAMPercentage=75", "# JAVA_OPTS=-Xmx4g", "memory_limit = 256M"]
- rule: T878
  file: etc/notes/notes.conf
  fails: ["db-pool-max-size=21", "spring.datasource.hikari.maximumPoolSize=500", "[database]\nMAX_OPEN_CONNS = 100"]
  passes: ["db-pool-max-size=20", "server.tomcat.max-connections=8192", "redis.pool.max-active=200"]
- rule: T879
  file: etc/notes/notes.conf.j2
  fails:
    - "upload_dir = /var/lib/notes/uploads"
    - "upload:\n  path: /srv/notes/uploads2"
    - "UPLOADS=/tmp/uploads"
    - "attachments_storage_path: '/opt/notes/files'"
    - "storage.root=/data/notes"
    - "<upload-dir>/home/notes/in</upload-dir>"
  passes:
    - "upload_dir = {{ uploads.path }}"
    - "upload_dir = /srv/notes/uploads/scans"
    - "data_dir = /srv/notes"
    - "upload_tmp_dir = /var/tmp"
    - "upload_path = /api/upload"
    - "upload_dir = {{ uploads.path }}\ndata_dir = /usr/share/notes"
    - "upload_dir = /opt/notes/up\nsetup = ln -sfn /srv/notes/uploads /opt/notes/up"
- rule: T880
  file: opt/notes/nightly.j2
  job: [/opt/notes/nightly]
  fails:
    - "rm -rf /srv/notes/uploads/*"
    - "rm -rf /srv/notes"
    - "find {{ uploads.path }} -mtime +30 -delete"
    - "find /srv/notes/uploads -type f | xargs rm"
    - "DIR=\"{{ uploads.path }}\"\nrm -rf \"${DIR}\"/2024"
    - "cd /srv/notes/uploads\nrm -rf *"
    - "rsync -a --delete /opt/notes/seed/ /srv/notes/uploads/"
    - "shutil.rmtree('/srv/notes/uploads')"
    - "psql -c 'TRUNCATE notes'"
    - "psql -c \"DELETE FROM audit_log WHERE at < now() - interval '7 days'\""
    - "psql -c 'drop table if exists notes'"
    - "psql -c 'ALTER TABLE notes DROP COLUMN body'"
    - "bin/rails runner 'Issue.where(closed: true).destroy_all'"
    - "python3 manage.py flush --noinput"
    - "aws s3 rm s3://scans --recursive"
  passes:
    - "rm -rf /var/cache/notes/*"
    - "find /srv/notes/uploads/tmp -mtime +1 -delete"
    - "find /srv/notes/uploads -name '*.tmp' -delete"
    - "cd /srv/notes/uploads\nrm -f /run/notes/lock"
    - "tar cf /var/backups/a.tar /srv/notes/uploads && rm -f /var/backups/old.tar"
    - "rsync -a --delete /srv/notes/uploads/ /var/backups/uploads/"
    - "psql -c 'DELETE FROM user_sessions WHERE expires < now()'"
    - "truncate -s 0 /var/log/notes/access.log"
    - "echo 'Starting to truncate the report'"
    - "# rm -rf /srv/notes/uploads"
- {rule: T880, file: etc/tmpfiles.d/notes.conf, fails: ["e /srv/notes/uploads - - - 30d"], passes: ["d /srv/notes/uploads 0750 notes notes -"]}
- {rule: T880, file: etc/notes/a.properties, fails: ["spring.jpa.hibernate.ddl-auto=create-drop"], passes: ["spring.jpa.hibernate.ddl-auto=validate"]}
- rule: T880
  file: etc/systemd/system/notes.service.d/local.conf
  fails: ["[Service]\nExecStartPre=/bin/rm -rf /srv/notes/uploads"]
  passes: ["[Service]\nExecStartPre=/bin/rm -f /run/notes/pid"]
- {rule: T880, file: opt/notes/web.py, fails: [], passes: ["query('DELETE FROM notes WHERE id = %s', number)"]}
- {rule: T838, file: opt/notes/setup.sh, job: [/bin/sh, /opt/notes/setup.sh], fails: ["chmod -R 777 /opt/notes", "dropdb notes"], passes: ["chmod 750 /opt/notes"]}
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
