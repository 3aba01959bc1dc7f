# A cloud that uses most keys of the topology language. The cases in harmful.yaml and harmless.yaml change it.
cloud: prefecture
sites:
  a:
    role: active
    city: home
    openstack: a
    power: [pa, pa2]
    location: {latitude: 25.0, longitude: 118.0}
    capacity: {vcpus: 400, ram_gb: 1600, disk_tb: 40}
    external: {edge: {physical_network: physnet1, segment: 120, cidr: 198.51.100.0/24, pool: [198.51.100.20, 198.51.100.200]}}
    access: {jump: [ops@gate-a]}
    power_off: {command: [/usr/bin/pdu, "off"], query: [/usr/bin/pdu, is-off]}
    time_servers: [ntp-a]
    dns_servers: [10.250.0.53]
  b:
    role: active
    city: home
    openstack: b
    power: [pb]
    location: {latitude: 25.1, longitude: 118.1}
    capacity: {vcpus: 400, ram_gb: 1600, disk_tb: 40}
    access: {floating: true, management: 192.168.7.0/24}
  r:
    role: dr
    city: far
    openstack: r
    power: [pr]
    location: {latitude: 29.0, longitude: 118.0}
    capacity: {vcpus: 400, ram_gb: 1600, disk_tb: 40}
    external: {edge: {network: public}}
links:
  - {between: [a, b], kind: dark-fibre, latency_ms: 1, bandwidth_mbps: 10000, carrier: telecom, duct: d1}
  - {between: [a, b], kind: dark-fibre, latency_ms: 1, bandwidth_mbps: 10000, carrier: mobile, duct: d2}
  - {between: [a, r], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: telecom, duct: d3, transit: true}
  - {between: [b, r], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: mobile, duct: d4}
zones:
  extranet: {cidr: 10.64.0.0/12, subnet_prefix: 24}
  private: {cidr: 10.128.0.0/12, subnet_prefix: 24}
  edge: {cidr: 172.20.0.0/16, kind: edge}
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 6, strict: true, failover: fast, backup_days: 30, backup_km: 300, full_backup: daily}
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}
  spare: {rto: 8h, rpo: 1h, gbt20988: 3}
images:
  debian-12: {file: images/debian-12.raw}
  debian-13: {file: images/debian-13.raw, release: trixie}
templates:
  web:
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    count: 2
    dr_count: 1
    zone: extranet
    floating: true
    openings: [{port: 443, source: any}, {port: 80, source: any}]
  inner: {flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}, dr_count: 1, zone: private, openings: [{port: 443, source: private}]}
  stored: {flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}, dr_count: 1, zone: private, volume_gb: 100}
  unused: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: private}
services:
  db:
    kind: postgresql
    tier: critical
    department: platform
    placement: {a: 1, b: 1, r: 1}
    sync: city
    uses: [files]
    flavor: {vcpus: 8, ram_gb: 32, disk_gb: 40}
    volume_gb: 200
    connections: 400
    pooler: transaction
    parameters: {log_connections: true}
  quorum: {kind: etcd, department: platform, placement: {a: 1, b: 1, r: 1}}
  names: {kind: dns, department: platform, placement: {a: 1, b: 1, r: 1}}
  files: {kind: object-store, department: platform, placement: {a: 1, b: 1, r: 1}, volume_gb: 4000}
  archive: {kind: object-store, department: tax, placement: {a: 1, b: 1, r: 1}, volume_gb: 4000}
  packages: {kind: repository, department: platform, placement: {a: 1, b: 1, r: 1}, image: debian-13}
  alerts: {kind: monitoring, department: platform, placement: {a: 1, r: 1}, webhook: "https://pager.example/alerts"}
departments:
  platform: {quota: {vcpus: 64, ram_gb: 256, disk_gb: 20000}}
  tax: {quota: {vcpus: 64, ram_gb: 256, disk_gb: 10000}}
  land:
    title: {en: Land}
    quota: {vcpus: 128, ram_gb: 512, disk_gb: 4096, servers: 40}
    applications:
      permits:
        template: web
        tier: standard
        port: 3000
        domain: permits.example.org
        needs:
          db: {database: db, connections: 40, size_gb: 40, extensions: [postgis]}
          uploads: {folder: /var/lib/permits, store: files}
          key: {secret: generated}
        program: {units: [permits.service], jobs: {nightly: {command: [/usr/bin/pg_dump], schedule: daily}}}
        probe: {ready: /, write: [{post: "/{mark}"}], read: [{get: "/{mark}", contains: "{mark}", counts: file}]}
      maps:
        template: inner
        tier: standard
        port: 443
        tls: true
        needs: {db: {database: db}, tiles: {bucket: files}}
        probe: {ready: /}
      deeds: {template: stored, tier: standard, count: 2, data: own-replication}
rules: {min_active_sites: 2}
duties:
  supervise:
    office: {keys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA1], evidence: "file:///mnt/office"}
  operate: {provider: {}}
  use: {departments: {}}
drills:
  weekly: {scenario: site-network-loss, site: a, schedule: "Sat 02:00", level: full}
