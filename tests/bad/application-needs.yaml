# expect: T389 services.records.connections 22:3; T384 departments.health.applications.notes.needs.db.name 36:41; T383 departments.health.applications.notes.needs.uploads.folder 37:29; T382 departments.health.applications.notes.needs.token.size_gb 38:47; T381 departments.health.applications.notes.needs.empty 39:11; T388 departments.health.applications.notes.data 40:15
# Malformed needs, a reserved database name, too many connections, and data that contradicts them.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
  west: {role: active, city: home, openstack: west, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
  far: {role: dr, city: far, openstack: far, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
links:
  - {between: [east, west], kind: leased, latency_ms: 1, bandwidth_mbps: 1000, carrier: a, duct: d1}
  - {between: [east, far], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: b, duct: d2}
  - {between: [west, far], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: c, duct: d3}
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
  records: {kind: postgresql, tier: standard, department: cloud, placement: &all {east: 1, west: 1, far: 1}}
  quorum: {kind: etcd, department: cloud, placement: *all}
  files: {kind: object-store, tier: standard, department: cloud, placement: *all}
  entrance: {kind: dns, department: cloud, placement: *all}
departments:
  cloud: {quota: {vcpus: 16, ram_gb: 16, disk_gb: 100}}
  health:
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}
    applications:
      notes:
        template: small
        tier: standard
        port: 8000
        needs:
          db: {database: records, name: postgres, connections: 500}
          uploads: {folder: /var/lib, store: files}
          token: {secret: generated, size_gb: 1}
          empty: {}
        data: none
        program: {units: [notes.service]}
        probe:
          ready: /health
          write: [{post: /notes, body: "{mark}", keep: {id: id}}]
          read: [{get: "/notes/{id}", contains: "{mark}"}]
      portal:
        template: small
        tier: standard
        port: 443
        needs: {db: {database: records}}
        probe: {ready: /health}
