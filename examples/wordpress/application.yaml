title: {en: WordPress, zh: WordPress 网站}
run: everywhere
port: 8080
needs:
  db: {database: mysql, size_gb: 5}
  uploads: {folder: /var/lib/wordpress/wp-content/uploads, store: objects, size_gb: 10}
  salt: {secret: generated}
  admin_password: {secret: generated}
  probe_key: {secret: generated}
program:
  packages: [wordpress, wordpress-theme-twentytwentythree, apache2, libapache2-mod-php]
  files: files
  user: www-data
  units: [wordpress.service]
  hooks:
    migrate: {command: [/usr/bin/php, /etc/wordpress/migrate.php]}
  jobs:
    cron: {schedule: "*:0/5", command: [/usr/bin/php, /usr/share/wordpress/wp-cron.php]}
probe:
  ready: /wp-login.php
  timeout: 10s
  headers: {X-Probe-Key: "{probe_key}"}
  write:
    - post: /?rest_route=/wp/v2/media
      headers: {Content-Type: text/plain, Content-Disposition: "attachment; filename={mark}.txt"}
      body: "{mark}"
      keep: {id: id}
  read:
    - {get: "/?rest_route=/wp/v2/media/{id}", contains: "{mark}"}
    - {get: "/wp-content/uploads/{mark}.txt", contains: "{mark}", counts: file}
  cleanup:
    - {get: "/?rest_route=/wp/v2/media&per_page=1&search={mark}", contains: "{mark}", keep: {id: 0.id}}
    - {delete: "/?rest_route=/wp/v2/media/{id}&force=true"}
