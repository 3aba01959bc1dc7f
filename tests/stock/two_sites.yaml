# The stock site as two: each has its own address of Keystone and its own project, but they share Nova and Ceph.
cloud: ferry
sites:
  east:
    role: active
    city: harbour
    openstack: stock-east
    capacity: {vcpus: 32, ram_gb: 64, disk_tb: 2}
    external: {edge: {network: public}}
    roles: {manager: member}
    access: {floating: true, management: 198.51.100.129/32}
    limits: {api: 60s, boot: 15m}
    movers: {network: transfer, image: mover, flavor: mover}
  remote:
    role: dr
    city: faraway
    openstack: stock-remote
    capacity: {vcpus: 32, ram_gb: 64, disk_tb: 2}
    external: {edge: {network: public}}
    roles: {manager: member}
    access: {floating: true, management: 198.51.100.129/32}
    limits: {api: 60s, boot: 15m}
    movers: {network: transfer, image: mover, flavor: mover}
links:
  - {between: [east, remote], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: one}
zones:
  core: {cidr: 10.205.0.0/16}
  edge: {cidr: 10.206.0.0/20, kind: edge}
tiers:
  important: {rto: 2h, rpo: 1h, gbt20988: 4}
  urgent: {rto: 2h, rpo: 60s, gbt20988: 4}
departments: {}
