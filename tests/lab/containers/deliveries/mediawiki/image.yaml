tag: vendor.example/mediawiki:1.39
packages: [mediawiki, apache2, libapache2-mod-php, php-mysql, php-redis]
config:
  User: www-data
  WorkingDir: /usr/share/mediawiki
  Env: ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
  Cmd: [apache2, -f, /etc/mediawiki/apache.conf, -DFOREGROUND]
  ExposedPorts: {8080/tcp: {}}
  Volumes: {/var/lib/mediawiki/images: {}}
