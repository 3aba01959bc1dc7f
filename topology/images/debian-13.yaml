# The recipe of debian-12.yaml for Debian 13. Declare it with its release:
#     images: {debian-13: {file: images/debian-13.yaml, release: trixie}}
suite: trixie
architecture: amd64
components: [main]
variant: minbase
user: debian
packages:
  - systemd
  - systemd-sysv
  - dbus
  - libpam-systemd
  - openssh-server
  - sudo
  - python3
  - python3-venv
  - ca-certificates
  - cloud-init
  - chrony
  - iproute2
  - iputils-ping
  - nftables
  - prometheus-node-exporter
  - curl
  - procps
  - cron
  - logrotate
  - rsync
  - acl
  - jq
  - less
  - e2fsprogs
  - libicu76
  - libllvm19
