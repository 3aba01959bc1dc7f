# expect: T234 services.watch.receivers.unknown.departments.0 17:44; T460 services.watch.receivers.webhook 18:7; T460 services.watch.receivers.no-mail 19:7; T460 services.watch.receivers.plain.mail.tls 20:78
# Receivers that could get no alert, or would give their password away. The first is valid.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
zones:
  extranet: {cidr: 10.64.0.0/12}
images:
  debian-12: {file: images/debian-12.raw}
services:
  watch:
    kind: monitoring
    department: health
    placement: {east: 1}
    receivers:
      valid: {kind: email, departments: [health], mail: {to: [a@b], sender: c@d, server: mail, tls: none, login: false}}
      unknown: {kind: wecom, departments: [heath]}
      webhook: {kind: wecom}
      no-mail: {kind: email}
      plain: {kind: email, mail: {to: [a@b], sender: c@d, server: mail, tls: none}}
departments:
  health: {quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}}
