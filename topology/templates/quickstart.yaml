# The city of `make quickstart`: the fewest hosts that survive the loss of an active site. It has no backups,
# monitoring or applications, so start a real design from `govcloud init`. Its addresses do not overlap Quanzhou's.
# `make quickstart` 使用的最小示例：没有备份、监控和应用。正式设计请从 `govcloud init` 开始。
cloud: quickstart
title: {zh: 快速入门, en: Quick start}
sites:
  east: {role: active, city: home-city, openstack: quickstart-east, power: [grid-east], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  west: {role: active, city: home-city, openstack: quickstart-west, power: [grid-west], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  remote: {role: dr, city: far-city, openstack: quickstart-remote, power: [grid-far], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
links:
  - {between: [east, west], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: carrier-a, duct: d1}
  - {between: [east, west], kind: government-direct, latency_ms: 2, bandwidth_mbps: 1000, carrier: carrier-b, duct: d2}
  - {between: [east, remote], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: carrier-a, duct: d3}
  - {between: [west, remote], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: carrier-b, duct: d4}
zones:
  core: {cidr: 10.200.0.0/16}
  edge: {cidr: 172.28.0.0/20, kind: edge}
management: 10.249.0.0/16
tiers:
  # The lowest level that can be written, because there are no backups. 没有备份，故只填最低级别。
  critical: {rto: 60s, rpo: 0s, gbt20988: 1}
images:
  debian-13: {file: images/debian-13.yaml, release: trixie, min_disk_gb: 10, min_ram_mb: 512}
default_image: debian-13
services:
  records: {kind: postgresql, tier: critical, department: town-hall, placement: {east: 1, west: 1, remote: 1}}
  quorum: {kind: etcd, department: town-hall, placement: {east: 1, west: 1, remote: 1}}
  entrance: {kind: dns, department: town-hall, placement: {east: 1, west: 1, remote: 1}, ttl: 5s}
  packages: {kind: repository, department: town-hall, placement: {remote: 1}}
departments:
  town-hall: {title: {zh: 市民中心, en: Town hall}, quota: {vcpus: 32, ram_gb: 64, disk_gb: 512}}
