# expect: T225 departments.health.applications.notes.needs.batch.application 40:32; T227 departments.health.applications.portal 47:7; T228 departments.health.applications.portal 47:7; T226 departments.health.applications.portal.needs.notes.application 51:38
# Applications that need each other, one without a port, two dns services, and a name that a service has.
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
  health-portal: {kind: dns, department: cloud, placement: *all}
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
          db: {database: records}
          uploads: {folder: /srv/uploads, store: files}
          portal: {application: health-portal}
          batch: {application: health-batch}
        dns: entrance
        program: {units: [notes.service]}
        probe:
          ready: /health
          write: [{post: /notes, body: "{mark}", keep: {id: id}}]
          read: [{get: "/notes/{id}", contains: "{mark}"}]
      portal:
        template: small
        tier: standard
        port: 443
        needs: {notes: {application: health-notes}}
        probe: {ready: /health}
      batch: {template: small, tier: standard}
