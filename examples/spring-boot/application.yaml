title: {en: Case register, zh: 办件登记}
port: 8080
needs:
  db: {database: mysql, size_gb: 5, sql_files: [/etc/cases/accounts.sql]}
  sessions: {cache: redis, memory_mb: 64, keyspace_events: Egx}
  uploads: {folder: /srv/uploads, store: objects, size_gb: 10}
  admin_password: {secret: generated, length: 20}
  probe_password: {secret: generated, length: 20}
program:
  packages: [default-jre-headless]
  artifacts: [{file: target/cases.jar, to: /opt/cases/cases.jar}]
  files: files
  units: [cases.service]
  start_timeout: 10m
probe:
  ready: /ready
  timeout: 10s
  login:
    - {get: /captcha, keep: {uuid: data.uuid}}
    - {cache: "captcha:{uuid}", keep: {code: body}}
    - {post: /login, form: {name: probe, password: "{probe_password}", uuid: "{uuid}", code: "{code}"}}
  write:
    - {post: "/cases?subject={mark}", files: {scan: {name: scan.txt, content: "{mark}"}}, keep: {id: data.id, file: data.file}}
  read:
    - {get: "/cases/{id}", contains: "{mark}"}
    - {get: "/{file:path}", contains: "{mark}", counts: file}
  cleanup: [{delete: "/cases?subject={mark}"}]
