# expect: T431 network_flows.one.target 19:53
# A misspelt application.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
zones:
  extranet: {cidr: 10.64.0.0/12}
  edge: {cidr: 172.20.0.0/16, kind: edge}
tiers:
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}
images:
  debian-12: {file: images/debian-12.raw}
templates:
  small: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet, floating: true}
departments:
  health:
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}
    applications: {portal: {template: small, tier: standard}}
network_flows: {one: {source: 192.0.2.0/24, target: health-portl, ports: [443]}}
