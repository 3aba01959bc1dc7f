# expect: T460 services.watch.remote_write.duty 18:7; T460 services.watch.remote_write.no-user 19:7; T460 services.watch.remote_write.plain.url 20:20
# Destinations of metrics that would share a secret, could not log in, or would give their token away. The first is valid.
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
    receivers: {duty: {kind: wecom}}
    remote_write:
      valid: {url: "https://10.250.0.9/write", auth: basic, user: town}
      duty: {url: "http://10.250.0.9/write"}
      no-user: {url: "https://10.250.0.9/write", auth: basic}
      plain: {url: "http://10.250.0.9/write", auth: bearer}
departments:
  health: {quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}}
