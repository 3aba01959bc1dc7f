# expect: T239 default_image 10:16
# The mistake is reported once, and not for each service that takes the default.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
zones:
  extranet: {cidr: 10.64.0.0/12}
images:
  debian-13: {file: images/debian-13.raw, release: trixie}
default_image: debian13
services:
  watch: {kind: monitoring, department: health, placement: {east: 1}}
departments:
  health: {quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}}
