# Two sites without services, so that no host boots.
cloud: twindesk
management: 10.126.0.0/16
sites:
  east: {role: active, city: twindesk, openstack: twindesk-east, capacity: {vcpus: 64, ram_gb: 128, disk_tb: 1}}
  west: {role: active, city: twindesk, openstack: twindesk-west, capacity: {vcpus: 64, ram_gb: 128, disk_tb: 1}}
links:
  - {between: [east, west], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one}
zones:
  core: {cidr: 10.124.0.0/16}
  edge: {cidr: 10.125.0.0/20, kind: edge}
