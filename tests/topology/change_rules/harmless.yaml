# Changes of prefecture.yaml that must cause no finding about the change.
titles: {title: {en: Prefecture}, departments.land.title.en: Land registry, sites.a.title: {en: East}}
larger-servers: {services.db.volume_gb: 400, services.db.flavor.ram_gb: 64, templates.web.flavor.disk_gb: 80}
first-volume: {services.quorum.volume_gb: 20}
slightly-smaller: {services.db.flavor.vcpus: 6, departments.land.quota.vcpus: 100, links.2.latency_ms: 6}
more-servers: {services.db.placement.a: 2, services.names.placement.b: 2, templates.web.count: 3}
more-capacity: {sites.a.capacity.vcpus: 800, departments.land.quota.vcpus: 256, links.2.bandwidth_mbps: 10000}
stricter-tier: {tiers.standard.rto: 2h, tiers.standard.backup_days: 14, tiers.standard.full_backup: daily}
higher-tier: {tiers.better: {rto: 1h, rpo: 5m, gbt20988: 4}, departments.land.applications.maps.tier: better}
renamed-tier:
  tiers.critical: null
  tiers.gold: {rto: 60s, rpo: 0s, gbt20988: 6, strict: true, failover: fast, backup_days: 30, backup_km: 300, full_backup: daily}
  services.db.tier: gold
renamed-template:
  templates.stored: null
  templates.disk: {flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}, dr_count: 1, zone: private, volume_gb: 100}
  departments.land.applications.deeds.template: disk
unused-entries-removed: {templates.unused: null, tiers.spare: null, duties.use: {others: {}}}
unused-template-changed: {templates.unused.zone: extranet, templates.unused.floating: true}
defaults-written-out: {services.db.zone: extranet, departments.land.sites: [r, a, b], tiers.standard.backup_days: 7}
new-department: {departments.health: {quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}}}
new-system-in-one-city: {departments.tax.applications.wiki: {template: unused, tier: spare}}
new-system-at-one-site:
  tiers.archive: {rto: 3d, rpo: 1d, gbt20988: 2}
  departments.museum: {quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}, sites: [a], applications: {catalogue: {template: unused, tier: archive}}}
new-database: {services.db2: {kind: postgresql, tier: standard, department: tax, placement: {a: 1, b: 1}, uses: [files]}}
new-need: {departments.land.applications.maps.needs.exports: {bucket: archive}}
need-renamed-with-its-data:
  departments.land.applications.maps.needs.db: null
  departments.land.applications.maps.needs.main: {database: db, name: land_maps_db}
new-program-version: {departments.land.applications.permits.program.packages: [ruby], departments.land.applications.permits.port: 3001}
new-zone: {zones.lab: {cidr: 10.160.0.0/12}}
new-site:
  sites.s: {role: dr, city: farther, openstack: s, power: [ps], capacity: {vcpus: 400, ram_gb: 1600, disk_tb: 40}}
  links.+: {between: [a, s], kind: leased, latency_ms: 9, bandwidth_mbps: 1000, carrier: unicom, duct: d5}
slow-spare-link: {links.+: {between: [a, r], kind: vpn, latency_ms: 30, bandwidth_mbps: 100, carrier: unicom}}
renamed-parts: {links.0.duct: north, links.0.carrier: unicom, sites.b.power: [grid-b], sites.a.city: town, sites.b.city: town}
larger-pool: {sites.a.external.edge.pool: [198.51.100.10, 198.51.100.250]}
robot-for-webhook: {services.alerts.webhook: null, services.alerts.receivers: {duty: {kind: dingtalk}}}
volume-zone: {sites.a.volume_zone: ssd}
image-upgrade: {services.quorum.image: debian-13}
ports: {templates.web.openings.1: null, templates.inner.openings.+: {port: 9090}}
other-jump-host: {sites.a.access.jump: [ops@gate-b], sites.a.time_servers: [ntp-b], sites.a.limits: {boot: 20m}}
prepared-management: {sites.a.access.management: 10.251.0.0/16}
site-role-names: {sites.a.roles: {manager: member, reader: auditor}}
drill-moved: {drills.weekly.schedule: "Sun 03:00", drills.weekly.site: b, drills.weekly.window: 3h}
drill-renamed: {drills.weekly: null, drills.site-loss: {scenario: site-power-loss, site: a, schedule: "Sat 02:00", level: full}}
tuning: {services.db.parameters.work_mem: 64MB, services.names.ttl: 10s, services.alerts.webhook: "https://other.example/a"}
new-database-with-a-limit: {departments.land.applications.maps.needs.more: {database: db, size_gb: 5}}
new-bucket-like-the-others: {departments.land.applications.maps.needs.more: {bucket: files}}
new-database-on-its-own-cluster:
  services.db2: {kind: postgresql, tier: standard, department: tax, placement: {a: 1, b: 1}, uses: [files]}
  departments.land.applications.maps.needs.more: {database: db2}
