# expect: T471 departments.health.applications.notes.needs.db.address 35:44; T470 departments.health.applications.notes.program.containers.web.after.0 40:23; T473 departments.health.applications.notes.program.containers.web.environment.PASSWORD 41:39; T472 departments.health.applications.notes.program.containers.web.volumes./data 42:32
# Containers that name what does not exist.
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
        needs:
          db: {database: records, address: "web:5432"}
        program:
          containers:
            web:
              image: {file: app.tar, sha256: "0000000000000000000000000000000000000000000000000000000000000000"}
              after: [worker]
              environment: {PASSWORD: "{{ database.password }}"}
              volumes: {/data: uploads}
