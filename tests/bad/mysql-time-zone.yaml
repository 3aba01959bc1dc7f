# expect: T379 services.content 30:3; T376 departments.petitions.applications.archive.needs.db.collation 49:97; T376 departments.petitions.applications.archive.needs.db.time_zone 49:121
# MySQL cannot inherit a zone with daylight saving time, and its databases have no settings of their own.
cloud: twocity
time_zone: Europe/Berlin
title: {zh: 双库城, en: Two Engine City}
sites:
  north: {role: active, city: twocity, openstack: twocity-north, power: [grid-n], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  south: {role: active, city: twocity, openstack: twocity-south, power: [grid-s], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  away: {role: dr, city: awaytown, openstack: twocity-away, power: [grid-a], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
links:
  - {between: [north, south], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one, duct: d1}
  - {between: [north, south], kind: government-direct, latency_ms: 2, bandwidth_mbps: 1000, carrier: two, duct: d2}
  - {between: [north, away], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: two, duct: d3}
  - {between: [south, away], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: three, duct: d4}
zones:
  core: {cidr: 10.168.0.0/16}
  edge: {cidr: 10.169.0.0/20, kind: edge}
management: 10.247.0.0/16
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 6, failover: fast}
  important: {rto: 10m, rpo: 5m, gbt20988: 5}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
templates:
  web: {flavor: {vcpus: 1, ram_gb: 2, disk_gb: 10}, zone: core, dr_count: 1, openings: [{port: 443, source: core}]}
  # For self-managed applications that only need a database, and whose servers the tests never use.
  external: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: core, count: 0}
services:
  records: {kind: postgresql, tier: critical, department: operator, placement: {north: 1, south: 1, away: 1}, sync: city, volume_gb: 20}
  content:
    kind: mysql
    tier: critical
    department: operator
    placement: {north: 1, south: 1, away: 1}
    sync: city
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 10}
    volume_gb: 20
  quorum: {kind: etcd, tier: critical, department: operator, placement: {north: 1, south: 1, away: 1}}
  entrance: {kind: dns, tier: critical, department: operator, placement: {north: 1, south: 1, away: 1}, ttl: 5s}
  # Only deployments need the repository, so one is enough.
  packages: {kind: repository, department: operator, placement: {south: 1}}
  files: {kind: object-store, tier: important, department: operator, placement: {north: 1, south: 1, away: 1}, volume_gb: 120}
departments:
  operator: {title: {zh: 云运营方, en: Cloud operator}, quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}}
  petitions:
    title: {zh: 信访局, en: Petitions office}
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 128}
    applications:
      archive: {template: external, tier: important, needs: {db: {database: content, collation: zh_CN.UTF-8, time_zone: Asia/Shanghai}}}
