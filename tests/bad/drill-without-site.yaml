# expect: T352 drills.weekly 26:3
# A drill that does not say which site's API is down.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, power: [grid-a], capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
  west: {role: dr, city: far, openstack: west, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
links:
  - {between: [east, west], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: telecom, duct: d1}
zones:
  extranet: {cidr: 10.64.0.0/12}
  edge: {cidr: 172.20.0.0/16, kind: edge}
tiers:
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}
images:
  debian-12: {file: images/debian-12.raw}
templates:
  small: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet, openings: [{port: 443, source: extranet}]}
services:
  records: {kind: repository, department: health, placement: {east: 1, west: 1}, zone: extranet}
departments:
  health:
    title: {zh: 卫生局, en: Health}
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}
    applications: {portal: {template: small, tier: standard}}
drills:
  weekly: {scenario: api-outage, schedule: "Sat 02:00", window: 2h}
