tag: vendor.example/redmine:5.0
packages: [redmine, redmine-pgsql, dbconfig-no-thanks, puma]
config:
  User: www-data
  WorkingDir: /usr/share/redmine
  Env: ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", RAILS_ENV=production, RAILS_LOG_TO_STDOUT=1, HOME=/tmp]
  Cmd: [bundle, exec, puma, --threads, "4", --bind, "tcp://0.0.0.0:3000"]
  ExposedPorts: {3000/tcp: {}}
  Volumes: {/var/lib/redmine/default/files: {}}
