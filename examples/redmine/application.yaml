title: {en: Redmine, zh: Redmine 工单系统}
run: everywhere
port: 3000
needs:
  db: {database: database, size_gb: 5}
  attachments: {folder: /var/lib/redmine/default/files, store: objects, size_gb: 10}
  session_key: {secret: generated}
  admin_password: {secret: generated}
  probe_key: {secret: generated}
program:
  # dbconfig-no-thanks keeps Debian from creating a database of its own.
  packages: [redmine, redmine-pgsql, dbconfig-no-thanks, puma]
  files: files
  user: www-data
  units: [redmine.service]
  hooks:
    migrate: {command: [/usr/bin/ruby, /etc/redmine/default/migrate.rb]}
  jobs:
    prune-uploads:
      schedule: "03:00"
      command: [/usr/bin/env, -C, /usr/share/redmine, bin/rake, "redmine:attachments:prune"]
probe:
  ready: /login
  timeout: 10s
  headers: {X-Redmine-API-Key: "{probe_key}"}
  write:
    - post: "/uploads.json?filename={mark}.txt"
      headers: {Content-Type: application/octet-stream}
      body: "{mark}"
      keep: {file: upload.id, token: upload.token}
    - post: /issues.json
      json_body: {issue: {project_id: probe, subject: "{mark}", uploads: [{token: "{token}"}]}}
      keep: {id: issue.id}
  read:
    - {get: "/issues/{id}.json", contains: "{mark}"}
    - {get: "/attachments/download/{file}", contains: "{mark}", counts: file}
  cleanup:
    - get: "/issues.json?project_id=probe&status_id=*&limit=1&subject=~{mark}"
      contains: "{mark}"
      keep: {id: issues.0.id}
    - {delete: "/issues/{id}.json"}
