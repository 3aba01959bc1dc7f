title: {en: MediaWiki, zh: MediaWiki 知识库}
run: everywhere
port: 8080
needs:
  db: {database: mysql, size_gb: 5}
  sessions: {cache: redis, memory_mb: 128}
  uploads: {folder: /var/lib/mediawiki/images, store: objects, size_gb: 10}
  secret_key: {secret: generated}
  admin_password: {secret: generated}
  probe_password: {secret: generated}
program:
  packages: [mediawiki, apache2, libapache2-mod-php, php-mysql, php-redis]
  files: files
  user: www-data
  units: [wiki.service]
  hooks:
    migrate: {command: [/etc/mediawiki/migrate]}
  jobs:
    queue: {schedule: "*:0/5", command: [/usr/bin/php, /usr/share/mediawiki/maintenance/runJobs.php, --maxtime=200]}
probe:
  ready: /api.php?action=query&meta=siteinfo&format=json
  timeout: 15s
  login:
    - {get: "/api.php?action=query&meta=tokens&type=login&format=json", keep: {login: query.tokens.logintoken}}
    - post: /api.php?action=login&format=json
      form: {lgname: Probe, lgpassword: "{probe_password}", lgtoken: "{login}"}
      contains: Success
  write:
    - {get: "/api.php?action=query&meta=tokens&assert=user&format=json", keep: {token: query.tokens.csrftoken}}
    - post: /api.php?action=edit&format=json
      form: {title: "Probe/{mark}", text: "{mark}", token: "{token}"}
      contains: Success
  read:
    - {get: "/index.php?title=Probe/{mark}&action=raw", contains: "{mark}"}
  cleanup:
    - {get: "/api.php?action=query&meta=tokens&assert=user&format=json", keep: {token: query.tokens.csrftoken}}
    - {post: "/api.php?action=delete&format=json", form: {title: "Probe/{mark}", token: "{token}"}}
