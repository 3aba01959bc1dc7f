# Changes of prefecture.yaml by dotted path (null deletes, `+` appends), each with a finding that it must cause.
# `also` holds further edits that keep the topology valid.
- {finding: T701 sites.a.openstack, edit: {sites.a.openstack: staging}}
- {finding: T701 sites.a.domain, edit: {sites.a.domain: gov}}
- {finding: T702 cloud, edit: {cloud: other}}
- {finding: T703 services.alerts, edit: {services.alerts: null}}
- {finding: T703 services.db.placement, edit: {services.db.placement.r: null}}
- {finding: T703 services.files.volume_gb, edit: {services.files.volume_gb: null}}
- {finding: T703 templates.stored.volume_gb, edit: {templates.stored.volume_gb: 0}}
- {finding: T703 templates.web.count, edit: {templates.web.count: 1}}
- {finding: T703 templates.web.dr_count, edit: {templates.web.dr_count: 0}}
- {finding: T703 departments.land, edit: {departments.land: null}}
- {finding: T703 departments.land, edit: {departments.land.renamed_from: soil}}
- {finding: T703 departments.land.sites, edit: {departments.land.sites: [a, b]}}
- {finding: T703 departments.land.applications.deeds, edit: {departments.land.applications.deeds: null}}
- {finding: T703 departments.land.applications.deeds, edit: {departments.land.applications.deeds.renamed_from: titles}}
- {finding: T703 departments.land.applications.deeds.count, edit: {departments.land.applications.deeds.count: 1}}
- {finding: T703 departments.land.applications.deeds.dr_count, edit: {departments.land.applications.deeds.dr_count: 0}}
- {finding: T703 departments.land.applications.deeds.template, edit: {departments.land.applications.deeds.template: inner}}
- {finding: T703 departments.land.applications.maps.needs.tiles, edit: {departments.land.applications.maps.needs.tiles: null}}
- {finding: T704 departments.land.applications.maps.needs.tiles, edit: {departments.land.applications.maps.needs.tiles.bucket: archive}}
- {finding: T704 departments.land.applications.maps.needs.db, edit: {departments.land.applications.maps.needs.db.name: fresh}}
- {finding: T704 departments.land.applications.permits.needs.uploads, edit: {departments.land.applications.permits.needs.uploads.store: archive}}
- {finding: T704 departments.land.applications.permits.needs.key, edit: {departments.land.applications.permits.needs.key.name: fresh}}
- finding: T704 departments.land.applications.maps.needs.db
  edit: {departments.land.applications.maps.needs.db.database: db2}
  also: {services.db2: {kind: postgresql, department: tax, placement: {a: 1}, uses: [files]}}
- finding: T704 departments.land.applications.permits.program
  edit: {departments.land.applications.permits.program: null}
  also: {departments.land.applications.permits.needs.uploads: null}
- {finding: T704 services.archive.kind, edit: {services.archive.kind: repository}}
- {finding: T704 services.archive.department, edit: {services.archive.department: land}}
- {finding: T704 services.db.zone, edit: {services.db.zone: private}}
- {finding: T704 templates.stored.zone, edit: {templates.stored.zone: extranet}}
- {finding: T704 sites.a.availability_zone, edit: {sites.a.availability_zone: az-2}}
- {finding: T704 images.debian-12, edit: {images.debian-12.file: images/debian-13.raw}}
- {finding: T704 images.debian-12, edit: {images.debian-12.disk_format: qcow2}}
- {finding: T704 images.debian-12, edit: {sites.a.images: {debian-12: Debian 12}}}
- finding: T704 services.db.uses
  edit: {services.db.uses: [files, quorum2]}
  also: {services.quorum2: {kind: etcd, department: tax, placement: {a: 1, b: 1, r: 1}}}
- {finding: T705 services.db.volume_gb, edit: {services.db.volume_gb: 199}}
- {finding: T705 services.db.flavor.disk_gb, edit: {services.db.flavor.disk_gb: 39}}
- {finding: T705 templates.web.flavor.disk_gb, edit: {templates.web.flavor.disk_gb: 39}}
- {finding: T705 services.db.image, edit: {services.db.image: debian-13}}
- {finding: T705 services.packages.image, edit: {services.packages.image: debian-12}}
- {finding: T705 images.debian-12.release, edit: {images.debian-12.release: trixie}}
- {finding: T705 images.debian-12.architecture, edit: {images.debian-12.architecture: arm64}, also: {images.debian-13.architecture: arm64}}
- {finding: T705 sites.r.role, edit: {sites.r.role: active}}
- {finding: T705 departments, edit: {departments.land.applications.deeds.count: 130}}
- {finding: T706 zones.private.cidr, edit: {zones.private.cidr: 10.144.0.0/12}}
- {finding: T706 zones.private.subnet_prefix, edit: {zones.private.subnet_prefix: 25}}
- {finding: T706 zones.edge.cidr, edit: {zones.edge.cidr: 172.21.0.0/16}}
- {finding: T706 zones.private, edit: {zones.private.kind: edge}}
- {finding: T706 sites.a.external.edge, edit: {sites.a.external.edge.segment: 121}}
- {finding: T706 sites.a.external.edge, edit: {sites.a.external.edge.physical_network: physnet2}}
- {finding: T706 sites.a.external.edge, edit: {sites.a.external.edge.cidr: 198.51.100.0/23}}
- {finding: T706 sites.a.external.edge, edit: {sites.a.external.edge.gateway: 198.51.100.254}}
- {finding: T706 sites.a.external.edge, edit: {sites.a.external.edge.pool: [198.51.100.50, 198.51.100.200]}}
- {finding: T706 sites.b.external.edge, edit: {sites.b.external.edge.type: flat}}
- {finding: T706 sites.r.external.edge, edit: {sites.r.external.edge.network: other}}
- {finding: T706 sites.b.access.floating, edit: {sites.b.access.floating: false}}
- {finding: T706 templates.web.floating, edit: {templates.web.floating: false}}
- {finding: T706 services.db.pooler, edit: {services.db.pooler: none}}
- {finding: T706 departments.land.applications.permits.domain, edit: {departments.land.applications.permits.domain: new.example.org}}
- {finding: T706 departments.land.applications.maps.port, edit: {departments.land.applications.maps.port: 8443}}
- finding: T706 departments.land.applications.deeds.port
  edit: {departments.land.applications.deeds.port: 443}
  also: {departments.land.applications.deeds.probe: {ready: /}}
- finding: T706 departments.land.applications.maps.dns
  edit: {departments.land.applications.maps.dns: names2}
  also:
    services.names2: {kind: dns, department: tax, placement: {a: 1, b: 1, r: 1}}
    departments.land.applications.permits.dns: names
- finding: T706 services.db
  edit: {services.names.uses: [db2]}
  also: {services.db2: {kind: postgresql, department: tax, placement: {a: 1}, uses: [files]}}
- {finding: T707 management, edit: {management: 10.251.0.0/16}}
- {finding: T707 sites.b.access.management, edit: {sites.b.access.management: null}}
- {finding: T707 images.debian-12.user, edit: {images.debian-12.user: admin}}
- finding: T707 templates.web.image
  edit: {templates.web.image: hardened}
  also: {images.hardened: {file: images/debian-12.raw, user: admin}}
- {finding: T707 templates.inner.openings, edit: {templates.inner.openings: []}}
- {finding: T721 tiers.standard.rto, edit: {tiers.standard.rto: 5h}}
- {finding: T721 tiers.critical.rpo, edit: {tiers.critical.rpo: 1s}}
- {finding: T721 tiers.critical.gbt20988, edit: {tiers.critical.gbt20988: 5}}
- {finding: T721 services.db.tier, edit: {services.db.tier: standard}}
- {finding: T721 services.db.tier, edit: {services.db.tier: null}}
- {finding: T721 departments.land.applications.maps.tier, edit: {departments.land.applications.maps.tier: spare}}
- {finding: T722 tiers.critical.strict, edit: {tiers.critical.strict: null, tiers.critical.rpo: 1s}}
- {finding: T722 tiers.critical.failover, edit: {tiers.critical.failover: lease}}
- {finding: T722 services.db.sync, edit: {services.db.sync: none}}
- {finding: T739 sites.a.power_off, edit: {sites.a.power_off.query: [/opt/other, is-off]}}
- {finding: T740 departments.land.applications.permits.program.hooks.install.command, edit: {departments.land.applications.permits.program.hooks.install: {command: [/opt/setup]}}}
- {finding: T722 sites.a.power_off, edit: {sites.a.power_off: null}}
- {finding: T722 departments.land.applications.deeds.data, edit: {departments.land.applications.deeds.data: none}}
- {finding: T722 departments.land.applications.permits.run, edit: {departments.land.applications.permits.run: one}}
- {finding: T723 tiers.critical.backup_days, edit: {tiers.critical.backup_days: null}}
- {finding: T723 tiers.standard.backup_days, edit: {tiers.standard.backup_days: 3}}
- {finding: T723 tiers.critical.backup_km, edit: {tiers.critical.backup_km: null}}
- {finding: T723 tiers.critical.full_backup, edit: {tiers.critical.full_backup: weekly}}
- {finding: T723 services.db.uses, edit: {services.db.uses: [archive]}}
- {finding: T723 departments.land.applications.permits.program.jobs, edit: {departments.land.applications.permits.program.jobs: null}}
- {finding: T724 tiers.critical, edit: {sites.b.power: [pb, pa], sites.r.power: [pr, pa]}}
- finding: T724 tiers.top
  edit: {departments.tax.applications.new: {template: unused, tier: top}}
  also: {tiers.top: {rto: 1h, rpo: 5m, gbt20988: 5}}
- finding: T724 tiers.spare
  edit: {departments.tax.applications.new: {template: stored, tier: spare}}
- {finding: T725 links.a.b, edit: {links.1: null}}
- {finding: T725 links.a.b, edit: {links.1.between: [a, r]}}
- {finding: T725 links.a.b, edit: {links.1.carrier: telecom}}
- {finding: T725 links.a.b, edit: {links.1.duct: null}}
- {finding: T725 links.a.r, edit: {links.2.kind: vpn}}
- {finding: T725 links.a.r, edit: {links.2.transit: false}}
- {finding: T725 links.a.r, edit: {links.2.latency_ms: 40}}
- {finding: T725 sites.a.power, edit: {sites.a.power: [pa]}}
- {finding: T725 sites.a.dns_servers, edit: {sites.a.dns_servers: null}}
- {finding: T725 sites.a.time_servers, edit: {sites.a.time_servers: null}}
- {finding: T725 sites.r.city, edit: {sites.r.city: home}}
- {finding: T725 sites.r.location, edit: {sites.r.location.latitude: 25.5}}
- finding: T726 network_flows.maps
  edit:
    network_flows: {maps: {source: county, target: land-maps, ports: [443]}}
    external_systems: {county: {networks: [192.0.2.0/24]}}
- {finding: T726 templates.inner.floating, edit: {templates.inner.floating: true}}
- {finding: T726 templates.inner.openings, edit: {templates.inner.openings.0.source: any}}
- {finding: T726 templates.web.openings, edit: {templates.web.openings.0.port: 8080}}
- {finding: T726 services.db.openings, edit: {services.db.openings: [{port: 5432, source: any}]}}
- {finding: T726 departments.land.applications.maps.tls, edit: {departments.land.applications.maps.tls: false}}
- {finding: T726 sites.b.access.management, edit: {sites.b.access.management: 192.168.0.0/16}}
- {finding: T726 sites.a.access.jump, edit: {sites.a.access.jump: null}}
- {finding: T726 sites.a.access.floating, edit: {sites.a.access.floating: true}}
- {finding: T727 rules.min_active_sites, edit: {rules.min_active_sites: 1}}
- {finding: T727 duties.supervise.office, edit: {duties.supervise: null}}
- {finding: T727 duties.operate.provider, edit: {duties.operate: {other: {}}}}
- {finding: T727 duties.supervise.office.keys, edit: {duties.supervise.office.keys: null}}
- {finding: T727 duties.supervise.office.evidence, edit: {duties.supervise.office.evidence: null}}
- {finding: T727 sites.a.waived_checks, edit: {sites.a.waived_checks: {P07: It fails.}}}
- {finding: T727 sites.a.roles.reader, edit: {sites.a.roles: {reader: member}}}
- {finding: T728 services.alerts.webhook, edit: {services.alerts.webhook: null}}
- {finding: T728 services.alerts.webhook, edit: {services.alerts.webhook: null, services.alerts.receivers: {a: {kind: wecom}}, services.alerts.receivers.a.kind: heartbeat}}
- {finding: T728 services.alerts.webhook, edit: {services.alerts.webhook: null, services.alerts.receivers: {a: {kind: wecom}}, services.alerts.receivers.a.departments: [platform]}}
- {finding: T728 services.alerts.receivers, edit: {services.alerts.webhook: null, services.alerts.receivers: {a: {kind: wecom}}, services.alerts.receivers.a.severity: critical}}
- {finding: T728 services.alerts.webhook, edit: {services.alerts.webhook: "http://pager.example/alerts"}}
- {finding: T728 services.db.audit, edit: {services.db.audit: false}}
- {finding: T728 services.db.parameters.log_connections, edit: {services.db.parameters: null}}
- {finding: T729 drills.weekly, edit: {drills.weekly: null}}
- {finding: T729 drills.weekly, edit: {drills.weekly.scenario: api-outage}}
- {finding: T729 drills.weekly.level, edit: {drills.weekly.level: tabletop}}
- {finding: T729 drills.weekly.schedule, edit: {drills.weekly.schedule: null}}
- {finding: T730 services.db.flavor.ram_gb, edit: {services.db.flavor.ram_gb: 16}}
- {finding: T730 templates.web.flavor.vcpus, edit: {templates.web.flavor.vcpus: 1}}
- {finding: T730 services.db.connections, edit: {services.db.connections: 100}}
- {finding: T723 departments.land.applications.permits.needs.uploads.history_gb, edit: {departments.land.applications.permits.needs.uploads.history_gb: 0}}
- finding: T705 departments.land.applications.permits.needs.db.collation
  edit: {departments.land.applications.permits.needs.db.collation: zh_CN.UTF-8}
- finding: T705 departments.land.applications.permits.needs.db.time_zone
  edit: {departments.land.applications.permits.needs.db.time_zone: Asia/Urumqi}
- finding: T723 departments.land.applications.permits.needs.db.extensions
  edit: {departments.land.applications.permits.needs.db.extensions: [citext]}
- {finding: T730 departments.land.applications.permits.needs.db.size_gb, edit: {departments.land.applications.permits.needs.db.size_gb: 5}}
- {finding: T730 departments.land.applications.permits.needs.db.connections, edit: {departments.land.applications.permits.needs.db.connections: 5}}
- {finding: T730 departments.land.quota.vcpus, edit: {departments.land.quota.vcpus: 64}}
- {finding: T730 sites.r.capacity.ram_gb, edit: {sites.r.capacity.ram_gb: 400}}
- {finding: T730 links.a.b, edit: {links.0.bandwidth_mbps: 1000}}
- {finding: T731 departments.land.applications.maps.probe, edit: {departments.land.applications.maps.probe: null}, also: {departments.land.applications.maps.port: null, departments.land.applications.maps.tls: null}}
- {finding: T731 departments.land.applications.permits.probe, edit: {departments.land.applications.permits.probe.ready: null}}
- {finding: T731 departments.land.applications.permits, edit: {departments.land.applications.permits.probe.write: null, departments.land.applications.permits.probe.read: null}}
- {finding: T731 departments.land.applications.permits.probe, edit: {departments.land.applications.permits.probe.read.0.counts: record}}
- {finding: T729 tiers.standard.rehearse_every, edit: {tiers.standard.rehearse_every: 365d}}
- finding: T729 departments.land.applications.maps.tier
  edit: {departments.land.applications.maps.tier: rare}
  also: {tiers.rare: {rto: 4h, rpo: 15m, gbt20988: 4, rehearse_every: 365d}}
- finding: T732 departments.land.applications.permits.program.artifacts.0
  edit: {departments.land.applications.permits.program.artifacts: [{file: a.jar, to: /opt/a.jar, sha256: 77657f30b7e90d70f727712ce1c967f430fd6a5e9f458d32d8c6df0635345f47}]}
- {finding: T733 departments.land.applications.permits.needs.uploads, edit: {departments.land.applications.permits.needs.uploads.folder: /srv/permits}}
- {finding: T734 departments.land.applications.maps.needs.more, edit: {departments.land.applications.maps.needs.more: {database: db}}}
- {finding: T734 departments.land.applications.permits.needs.db, edit: {departments.land.applications.permits.needs.db.size_gb: null}}
- finding: T734 departments.land.applications.maps.needs.more
  edit: {departments.land.applications.maps.needs.more: {bucket: files}}
  also: {departments.land.applications.permits.needs.uploads.size_gb: 10}
- {finding: T735 rehearsals, edit: {rehearsals: {}}}
- {finding: T735 services.db.drills.allow, edit: {services.db.drills.allow: [host]}}
- {finding: T735 departments.land.applications.maps.drills.allow, edit: {departments.land.applications.maps.drills.allow: [site]}}
