# A small data platform: five stores on one cluster, and a county on another. The tests add the external system, whose
# address depends on the lab, and the flows.
cloud: flowcity
title: {zh: 数据城, en: Flow City}
sites:
  north: {role: active, city: flowcity, openstack: flowcity-north, power: [grid-n], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  south: {role: active, city: flowcity, openstack: flowcity-south, power: [grid-s], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  away: {role: dr, city: awaytown, openstack: flowcity-away, power: [grid-a], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
links:
  - {between: [north, south], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one, duct: d1}
  - {between: [north, away], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: two, duct: d3}
  - {between: [south, away], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: three, duct: d4}
zones:
  core: {cidr: 10.128.0.0/16}
  edge: {cidr: 10.129.0.0/20, kind: edge}
management: 10.130.0.0/16
tiers:
  critical: {rto: 90s, rpo: 0s, gbt20988: 1}
  standard: {rto: 24h, rpo: 24h, gbt20988: 1}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
templates:
  external: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: core, count: 0}
services:
  records: {kind: postgresql, tier: critical, department: operator, placement: {north: 1, south: 1}, sync: city}
  counties: {kind: postgresql, tier: standard, department: operator, placement: {south: 1}}
  quorum: {kind: etcd, department: operator, placement: {north: 1, south: 1, away: 1}}
  entrance: {kind: dns, department: operator, placement: {south: 1}, ttl: 5s}
  packages: {kind: repository, department: operator, placement: {south: 1}}
  files: {kind: object-store, department: operator, placement: {away: 1}}
departments:
  operator:
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      stores:
        template: external
        tier: standard
        needs:
          aligned: {database: records, name: aligned}
          integrated: {database: records, name: integrated}
          basic: {database: records, name: basic}
          topic: {database: records, name: topic}
          shared: {database: records, name: shared}
      jinjiang: {template: external, tier: standard, needs: {db: {database: counties, name: jinjiang}}}
      clinic: {template: external, tier: standard, needs: {db: {database: records, name: clinic}}}
      harbour: {template: external, tier: standard, needs: {db: {database: records, name: harbour}}}
      ferry: {template: external, tier: standard, needs: {db: {database: records, name: ferry}}}
