# expect: T452 services.packages.placement.east 18:70; T451 departments.health.applications.twice.servers.1 24:79; T232 departments.health.applications.unknown-site.site 25:93; T450 departments.health.applications.other-site.servers 26:36; T230 departments.health.applications.with-template 27:7; T450 departments.health.applications.with-program.program 28:87; T452 departments.health.applications.declared.template 29:44; T450 departments.health.applications.declared-at-dr.site 30:76; T451 departments.schools.existing.east 33:22; T231 departments.schools.existing.north 33:26; T450 departments.schools.applications.ambiguous.servers 35:35; T450 departments.roads.applications.no-project.servers 39:36; T225 departments.roads.applications.managed.needs.old.application 40:108
# Existing projects and servers that are unknown, ambiguous, listed twice, or mixed with declared ones.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
  west: {role: dr, city: far, openstack: west, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
links:
  - {between: [east, west], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: telecom}
zones:
  extranet: {cidr: 10.64.0.0/12}
tiers:
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}
images:
  debian-12: {file: images/debian-12.raw}
templates:
  small: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet}
services:
  packages: {kind: repository, department: health, placement: {east: 1, west: 1}}
departments:
  health:
    quota: &quota {vcpus: 8, ram_gb: 16, disk_gb: 100}
    existing: {east: a1}
    applications:
      twice: {tier: standard, servers: [00000000-0000-0000-0000-000000000001, 00000000-0000-0000-0000-000000000001]}
      unknown-site: {tier: standard, servers: [00000000-0000-0000-0000-000000000002], site: north}
      other-site: {tier: standard, servers: [00000000-0000-0000-0000-000000000003], site: west}
      with-template: {tier: standard, servers: [00000000-0000-0000-0000-000000000004], template: small}
      with-program: {tier: standard, servers: [00000000-0000-0000-0000-000000000005], program: {units: [a.service]}}
      declared: {tier: standard, template: small}
      declared-at-dr: {tier: standard, template: small, dr_count: 1, site: east}
  schools:
    quota: *quota
    existing: {east: a1, north: b2}
    applications:
      ambiguous: {tier: standard, servers: [00000000-0000-0000-0000-000000000006]}
  roads:
    quota: *quota
    applications:
      no-project: {tier: standard, servers: [00000000-0000-0000-0000-000000000007]}
      managed: {tier: standard, template: small, program: {units: [a.service]}, needs: {old: {application: health-twice}}}
      self-managed: {tier: standard, template: small, needs: {old: {application: health-twice}}}
