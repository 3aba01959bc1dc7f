# A test topology with every kind of service, used to simulate a year of changes.
cloud: yearcity
title: {zh: 运行城, en: Year City}
sites:
  north: {role: active, city: yearcity, openstack: yearcity-north, power: [grid-n], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  south: {role: active, city: yearcity, openstack: yearcity-south, power: [grid-s], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  away: {role: dr, city: awaytown, openstack: yearcity-away, power: [grid-a], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
links:
  - {between: [north, south], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one, duct: d1}
  - {between: [north, south], kind: government-direct, latency_ms: 2, bandwidth_mbps: 1000, carrier: two, duct: d2}
  - {between: [north, away], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: two, duct: d3}
  - {between: [south, away], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: three, duct: d4}
zones:
  core: {cidr: 10.178.0.0/16}
  edge: {cidr: 10.179.0.0/20, kind: edge}
management: 10.253.0.0/16
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 6}
  two-sites: {rto: 60s, rpo: 5m, gbt20988: 5}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
services:
  records: {kind: postgresql, tier: critical, department: town-hall, placement: {north: 1, south: 1, away: 1}, sync: city, volume_gb: 20}
  quorum: {kind: etcd, tier: critical, department: town-hall, placement: {north: 1, south: 1, away: 1}}
  entrance: {kind: dns, tier: critical, department: town-hall, placement: {north: 1, south: 1, away: 1}, ttl: 5s}
  packages: {kind: repository, department: town-hall, placement: {away: 1}}
  watch: {kind: monitoring, department: town-hall, placement: {away: 1}, volume_gb: 10}
  files: {kind: object-store, tier: critical, department: town-hall, placement: {north: 1, south: 1, away: 1}, volume_gb: 20}
  permits:
    kind: app
    tier: critical
    department: town-hall
    placement: {north: 1, south: 1, away: 1}
    openings: [{port: 443, source: any}, {port: 8080, source: core}]
departments:
  town-hall: {title: {zh: 市民中心, en: Town hall}, quota: {vcpus: 64, ram_gb: 128, disk_gb: 512}}
