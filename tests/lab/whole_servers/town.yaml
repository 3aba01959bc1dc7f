# The smallest lab for protecting whole servers. It has no services, so only movers and the estate's guests boot.
# The department `platform` has no servers; it exists for its routed network, which the movers use.
cloud: oldtown
sites:
  east:
    role: active
    city: oldtown
    openstack: oldtown-east
    capacity: {vcpus: 64, ram_gb: 128, disk_tb: 8}
    limits: {api: 60s}
    movers: {network: platform-core, image: debian-12, flavor: oldtown-1c-1g-10d}
  remote:
    role: dr
    city: faraway
    openstack: oldtown-remote
    capacity: {vcpus: 64, ram_gb: 128, disk_tb: 8}
    limits: {api: 60s}
    movers: {network: platform-core, image: debian-12, flavor: oldtown-1c-1g-10d}
links:
  - {between: [east, remote], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: one}
zones:
  core: {cidr: 10.205.0.0/16}
  edge: {cidr: 10.206.0.0/20, kind: edge}
management: 10.246.0.0/16
tiers:
  important: {rto: 2h, rpo: 15m, gbt20988: 4}
  standard: {rto: 24h, rpo: 24h, gbt20988: 2}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
templates:
  small: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: core, count: 0}
departments:
  platform:
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 128}
    applications:
      spare: {template: small, tier: standard, data: none}
