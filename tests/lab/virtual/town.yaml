# The fewest hosts that each kind of service allows, so that no replica hides a write that a power cut loses.
cloud: vmtown
sites:
  north: {role: active, city: vmtown, openstack: vmtown-north, capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}, limits: {api: 60s, boot: 20m}}
  south: {role: active, city: vmtown, openstack: vmtown-south, capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}, limits: {api: 60s, boot: 20m}}
  away: {role: dr, city: awaytown, openstack: vmtown-away, capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}, limits: {api: 60s, boot: 20m}}
links:
  - {between: [north, south], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one, duct: d1}
  - {between: [north, away], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: two, duct: d2}
  - {between: [south, away], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: three, duct: d3}
zones:
  core: {cidr: 10.171.0.0/16}
  edge: {cidr: 10.172.0.0/20, kind: edge}
management: 10.243.0.0/16
tiers:
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
  genericcloud: {file: images/genericcloud.yaml, min_disk_gb: 10, min_ram_mb: 512}
templates:
  web: {flavor: {vcpus: 1, ram_gb: 2, disk_gb: 10}, image: genericcloud, zone: core, count: 1, openings: [{port: 443, source: core}]}
  external: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: core, count: 0}
services:
  records: {kind: postgresql, department: operator, placement: {north: 1}, volume_gb: 20}
  content: {kind: mysql, department: operator, placement: {north: 1, south: 1, away: 1}, sync: city, flavor: {vcpus: 2, ram_gb: 2, disk_gb: 10}, volume_gb: 20}
  caches: {kind: redis, department: operator, placement: {north: 1, south: 1, away: 1}}
  quorum: {kind: etcd, department: operator, placement: {north: 1}}
  entrance: {kind: dns, department: operator, placement: {north: 1}, ttl: 5s}
  packages: {kind: repository, department: operator, placement: {north: 1}}
  files: {kind: object-store, department: operator, placement: {north: 1, away: 1}, volume_gb: 120}
  watch: {kind: monitoring, department: operator, placement: {north: 1}}
departments:
  operator: {quota: {vcpus: 32, ram_gb: 64, disk_gb: 512}}
  petitions:
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 128}
