# A cloud with both database engines. Tests add applications to it, and leave out the services that they do not use.
cloud: twocity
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
    drills: {allow: [test-failover]}
    mysql: {lower_case_table_names: 1, time_zone: "+08:00"}
  caches: {kind: redis, tier: important, department: operator, placement: {north: 1, south: 1, away: 1}}
  quorum: {kind: etcd, tier: critical, department: operator, placement: {north: 1, south: 1, away: 1}}
  entrance: {kind: dns, tier: critical, department: operator, placement: {north: 1, south: 1, away: 1}, ttl: 5s}
  # Only deployments need the repository, so one is enough.
  packages: {kind: repository, department: operator, placement: {south: 1}}
  files: {kind: object-store, tier: important, department: operator, placement: {north: 1, south: 1, away: 1}, volume_gb: 120, drills: {allow: [test-failover]}}
departments:
  operator: {title: {zh: 云运营方, en: Cloud operator}, quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}}
  petitions:
    title: {zh: 信访局, en: Petitions office}
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 128}
    applications:
      # The tests use this database directly.
      archive: {template: external, tier: important, needs: {db: {database: content, connections: 40}}}
drills:
  weekly-site-loss: {scenario: site-network-loss-fast, site: north, schedule: "Sat 02:00", window: 2h}
  quarterly-city-loss: {scenario: both-active-lost, schedule: "Fri *-03,06,09,12-15..21 21:00", window: 4h, level: full}
