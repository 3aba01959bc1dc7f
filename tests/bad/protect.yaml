# expect: T455 sites.north 7:3; T233 departments.health.applications.unknown.protect.to 29:94; T454 departments.health.applications.same-site.protect.to 30:96; T454 departments.health.applications.no-stack.protect.to 31:95; T457 departments.health.applications.zero.tier 32:20; T457 departments.health.applications.seconds.tier 33:23; T457 departments.health.applications.rare.protect.every 34:104; T458 departments.health.applications.forgetful.protect.keep 35:108; T456 departments.schools.applications.unlinked.protect.to 40:63; T453 departments.schools.applications.managed.protect 41:79; T453 departments.schools.applications.empty.protect 42:56; T459 departments.schools.applications.two-disks.protect.consistency 43:54; T459 departments.schools.applications.quiesced.protect.consistency 44:82
# Copies of whole servers that could never be made, or could not keep their tier's RPO. The first of each department is valid.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: &size {vcpus: 64, ram_gb: 256, disk_tb: 8}, movers: &movers {network: n, image: i, flavor: f}}
  west: {role: dr, city: far, openstack: west, capacity: *size, movers: *movers}
  north: {role: dr, city: farther, openstack: north, capacity: *size}
links:
  - {between: [east, west], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: telecom}
  - {between: [west, north], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: telecom}
zones:
  extranet: {cidr: 10.64.0.0/12}
tiers:
  zero: {rto: 4h, rpo: 0s, gbt20988: 4}
  seconds: {rto: 4h, rpo: 59s, gbt20988: 4}
  minute: {rto: 4h, rpo: 60s, gbt20988: 4}
images:
  debian-12: {file: images/debian-12.raw}
templates:
  small: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet}
  two-disks: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet, volume_gb: 10}
departments:
  health:
    quota: &quota {vcpus: 8, ram_gb: 16, disk_gb: 100}
    existing: {east: a1}
    sites: [east, west]
    applications:
      valid: {tier: minute, servers: [00000000-0000-0000-0000-000000000001], protect: {to: west, every: 59s, keep: 118s, consistency: quiesce}}
      unknown: {tier: minute, servers: [00000000-0000-0000-0000-000000000002], protect: {to: south}}
      same-site: {tier: minute, servers: [00000000-0000-0000-0000-000000000003], protect: {to: east}}
      no-stack: {tier: minute, servers: [00000000-0000-0000-0000-000000000004], protect: {to: north}}
      zero: {tier: zero, servers: [00000000-0000-0000-0000-000000000005], protect: {to: west}}
      seconds: {tier: seconds, servers: [00000000-0000-0000-0000-000000000006], protect: {to: west}}
      rare: {tier: minute, servers: [00000000-0000-0000-0000-000000000007], protect: {to: west, every: 60s}}
      forgetful: {tier: minute, servers: [00000000-0000-0000-0000-000000000008], protect: {to: west, keep: 39s}}
  schools:
    quota: *quota
    applications:
      valid: {tier: minute, template: two-disks, protect: {to: west, consistency: pause}}
      unlinked: {tier: minute, template: small, protect: {to: north}}
      managed: {tier: minute, template: small, program: {units: [a.service]}, protect: {to: west}}
      empty: {tier: minute, template: small, count: 0, protect: {to: west}}
      two-disks: {tier: minute, template: two-disks, protect: {to: west}}
      quiesced: {tier: minute, template: small, protect: {to: west, consistency: quiesce}}
