# The smallest topology with an object store at three sites, and a folder that hosts at two sites mount.
cloud: foldercity
title: {zh: 文件城, en: Folder City}
sites:
  north: {role: active, city: foldercity, openstack: foldercity-north, power: [grid-n], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  south: {role: active, city: foldercity, openstack: foldercity-south, power: [grid-s], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  away: {role: dr, city: awaytown, openstack: foldercity-away, power: [grid-a], capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
links:
  - {between: [north, south], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one, duct: d1}
  - {between: [north, away], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: two, duct: d3}
  - {between: [south, away], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: three, duct: d4}
zones:
  core: {cidr: 10.174.0.0/16}
  edge: {cidr: 10.175.0.0/20, kind: edge}
management: 10.252.0.0/16
tiers:
  standard: {rto: 4h, rpo: 1h, gbt20988: 3}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
templates:
  web: {flavor: {vcpus: 1, ram_gb: 2, disk_gb: 10}, zone: core, openings: [{port: 443, source: core}]}
services:
  entrance: {kind: dns, department: town-hall, placement: {south: 1}, ttl: 5s}
  packages: {kind: repository, department: town-hall, placement: {south: 1}}
  files: {kind: object-store, department: town-hall, placement: {north: 1, south: 1, away: 1}, volume_gb: 20}
departments:
  town-hall:
    title: {zh: 市民中心, en: Town hall}
    quota: {vcpus: 64, ram_gb: 128, disk_gb: 512}
    applications:
      notes:
        template: web
        tier: standard
        port: 8000
        needs:
          shared: {folder: /srv/notes, store: files}
        program: {files: notes, units: [notes.service]}
        probe: {ready: /}
