# A test topology with two databases, two applications, five etcd members and monitoring.
cloud: manycity
title: {zh: 多服务城, en: Many City}
sites:
  north: {role: active, city: manycity, openstack: manycity-north, power: [grid-n], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  south: {role: active, city: manycity, openstack: manycity-south, power: [grid-s], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  away: {role: dr, city: awaytown, openstack: manycity-away, power: [grid-a], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
links:
  - {between: [north, south], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one, duct: d1}
  - {between: [north, south], kind: government-direct, latency_ms: 2, bandwidth_mbps: 1000, carrier: two, duct: d2}
  - {between: [north, away], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: two, duct: d3}
  - {between: [south, away], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: three, duct: d4}
zones:
  core: {cidr: 10.176.0.0/16}
  edge: {cidr: 10.177.0.0/20, kind: edge}
management: 10.252.0.0/16
tiers:
  lenient: {rto: 60s, rpo: 5m, gbt20988: 5}
  critical: {rto: 60s, rpo: 0s, gbt20988: 6}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
services:
  records: {kind: postgresql, tier: critical, department: town-hall, placement: {north: 1, south: 1, away: 1}, sync: city}
  archive: {kind: postgresql, tier: lenient, department: town-hall, placement: {north: 1, south: 1}, sync: city}
  quorum: {kind: etcd, tier: critical, department: town-hall, placement: {north: 2, south: 2, away: 1}}
  entrance: {kind: dns, tier: critical, department: town-hall, placement: {north: 1, south: 1}, ttl: 5s}
  permits:
    kind: app
    tier: critical
    department: town-hall
    uses: [records]
    placement: {north: 1, south: 1}
    openings: [{port: 443, source: any}, {port: 8080, source: core}]
  deeds:
    kind: app
    tier: critical
    department: town-hall
    uses: [archive]
    placement: {north: 1, south: 1}
    openings: [{port: 443, source: any}, {port: 8080, source: core}]
  files: {kind: object-store, department: operations, placement: {south: 1, away: 1}}
  # The tests run the webhook receiver on this host.
  packages: {kind: repository, department: operations, placement: {away: 1}, openings: [{port: 8060, source: core}]}
  watch:
    kind: monitoring
    department: operations
    placement: {north: 1, south: 1, away: 1}
    volume_gb: 10
    webhook: http://packages-away-1:8060/alerts
departments:
  town-hall: {title: {zh: 市民中心, en: Town hall}, quota: {vcpus: 64, ram_gb: 128, disk_gb: 512}}
  operations: {title: {zh: 运维中心, en: Operations}, quota: {vcpus: 64, ram_gb: 128, disk_gb: 512}}
