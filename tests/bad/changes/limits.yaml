# Boundary cases: for each review rule, a change to the Quanzhou topology that just fails and one that just passes.
- {rule: T344, fails: {services.quorum.placement.changle: 2}, passes: {services.quorum.placement: {donghai: 2, anxi: 2, changle: 1}}}
- {rule: T345, fails: {services.quorum.placement: {donghai: 2, anxi: 1}}, passes: {services.quorum.placement: {donghai: 2, anxi: 2, changle: 1}}}
- rule: T347
  fails: {services.files: ~, services.certificates.uses: [citizen-db], departments.petitions: ~}
  passes: {services.files.placement.anxi: ~}
- {rule: T501, fails: {links.1.duct: d1}, passes: {links.2.duct: d1}}
- {rule: T502, fails: {links.3.carrier: telecom}, passes: {links.3.carrier: unicom}}
- {rule: T503, fails: {links.1: ~}, passes: {links.1: ~, services.citizen-db.sync: none}}
- {rule: T504, fails: {links.3: ~}, passes: {links.3: ~, links.1.transit: true, links.2.transit: true}}
- rule: T505
  fails: {links.3: ~, services.quorum.placement: {donghai: 3}}
  passes: {links.3: ~, services.quorum.placement: {donghai: 3}, links.1.transit: true, links.2.transit: true}
- {rule: T506, fails: {sites.anxi.power: [grid-west, grid-east]}, passes: {sites.anxi.power: [grid-west, grid-east-2]}}
- {rule: T507, fails: {sites.changle.city: quanzhou}, passes: {sites.changle.city: zhangzhou}}
- {rule: T508, fails: {links.2.carrier: telecomm}, passes: {links.2.carrier: netcom}}
- rule: T509
  fails: {links.+: {between: [anxi, donghai], kind: leased, latency_ms: 1, bandwidth_mbps: 10000, carrier: unicom, duct: d1}}
  passes: {links.+: {between: [anxi, donghai], kind: leased, latency_ms: 1, bandwidth_mbps: 10000, carrier: mobile, duct: d1}}
- {rule: T510, fails: {links.1.duct: ~}, passes: {links.2.duct: ~}}
- {rule: T511, fails: {links.0.latency_ms: 5.1, links.1.latency_ms: 6}, passes: {links.0.latency_ms: 5, links.1.latency_ms: 6}}
- {rule: T512, fails: {links.0.bandwidth_mbps: 32}, passes: {links.0.bandwidth_mbps: 33}}
- {rule: T513, fails: {links.2.latency_ms: 0.09}, passes: {links.2.latency_ms: 0.1}}
- {rule: T514, fails: {links.1.latency_ms: 101}, passes: {links.1.latency_ms: 100}}
- {rule: T515, fails: {sites.changle.role: active}, passes: {sites.changle.role: active, sites.changle.city: quanzhou}}
- {rule: T521, fails: {services.citizen-db.sync: none}, passes: {services.citizen-db.sync: none, tiers.critical.rpo: 1s}}
- {rule: T521, fails: {tiers.critical.strict: false}, passes: {tiers.important.strict: false}}
- {rule: T522, fails: {tiers.critical.rto: 24s}, passes: {tiers.critical.rto: 25s}}
- {rule: T595, fails: {tiers.critical.rto: 34s}, passes: {tiers.critical.rto: 35s}}
- {rule: T596, fails: {services.citizen-db.sync: none, tiers.critical.failover: fast}, passes: {services.citizen-db.sync: none, tiers.critical.failover: ~}}
- rule: T597
  fails: {tiers.critical.failover: lease, drills.unattended: {scenario: site-network-loss-unattended, site: anxi}}
  passes: {drills.unattended: {scenario: site-network-loss-unattended, site: anxi}}
- {rule: T523, fails: {tiers.critical.strict: true, services.citizen-db.sync: none}, passes: {tiers.critical.strict: true}}
- rule: T524
  fails: {services.citizen-db.placement: {donghai: 1, anxi: 1}}
  passes: {tiers.critical.rpo: 1s, services.citizen-db.placement: {donghai: 1, anxi: 1}}
- {rule: T525, fails: {tiers.critical.rto: 31m}, passes: {tiers.critical.rto: 30m}}
- {rule: T526, fails: {tiers.important.rpo: 31m}, passes: {tiers.important.rpo: 30m}}
- {rule: T527, fails: {services.quorum.tier: important}, passes: {services.quorum.tier: ~, services.files.tier: ~}}
- {rule: T528, fails: {services.entrance.ttl: 60s}, passes: {services.entrance.ttl: 59s}}
- rule: T591
  fails: {services.files.webhook: "http://pager.example/alerts"}
  passes: {}
- rule: T529
  fails: {services.files.sync: city}
  passes: {services.files.sync: none}
- rule: T530
  fails: {services.citizen-db.placement: {changle: 1}, services.citizen-db.sync: none}
  passes: {services.citizen-db.placement: {changle: 1, anxi: 1}, services.citizen-db.sync: none}
- {rule: T531, fails: {services.packages.placement: {donghai: 1}}, passes: {services.packages.placement: {donghai: 1, changle: 1}}}
- {rule: T532, fails: {services.files.placement.changle: ~}, passes: {services.files.placement.anxi: ~}}
- rule: T533
  fails: {departments.tax.applications.filing.dr_count: 0}
  passes: {departments.tax.applications.filing.dr_count: 0, departments.tax.applications.filing.tier: important}
- rule: T534
  fails: {departments.audit.applications.analysis.count: 0}
  passes: {departments.audit.applications.analysis.count: 0, departments.audit.applications.analysis.dr_count: 1}
- {rule: T535, fails: {departments.data-bureau.sites: [donghai, anxi]}, passes: {departments.data-bureau.sites: [donghai, anxi, changle]}}
- {rule: T536, fails: {services.files.volume_gb: 499}, passes: {services.files.volume_gb: 500}}
- {rule: T567, fails: {services.files.volume_gb: 1425}, passes: {services.files.volume_gb: 1426}}
- rule: T567
  fails: {services.files.volume_gb: 1500, tiers.critical.backup_days: 8}
  passes: {services.files.volume_gb: 1500, tiers.critical.backup_days: 7}
- rule: T537
  fails: {sites.changle.city: quanzhou}
  passes: {sites.changle.city: quanzhou, tiers.critical.gbt20988: 4, tiers.important.gbt20988: 4}
- rule: T538
  fails: {departments.finance.applications.treasury.dr_count: 3}
  passes: {departments.finance.applications.treasury.dr_count: 2}
- {rule: T539, fails: {services.files.placement.changle: ~}, passes: {services.files.placement.anxi: ~}}
- {rule: T541, fails: {departments.education.quota.vcpus: 5}, passes: {departments.education.quota.vcpus: 6}}
- {rule: T542, fails: {sites.changle.capacity.vcpus: 45}, passes: {sites.changle.capacity.vcpus: 46}}
- {rule: T543, fails: {sites.donghai.capacity.vcpus: 391}, passes: {sites.donghai.capacity.vcpus: 392}}
- {rule: T544, fails: {sites.changle.capacity.vcpus: 181}, passes: {sites.changle.capacity.vcpus: 182}}
- {rule: T545, fails: {departments.tax.quota.vcpus: 4001}, passes: {departments.tax.quota.vcpus: 4000}}
- {rule: T546, fails: {zones.extranet.subnet_prefix: 29}, passes: {zones.extranet.subnet_prefix: 28}}
- rule: T547
  fails: {sites.donghai.external: {edge: {cidr: 203.0.113.0/24, pool: [203.0.113.10, 203.0.113.64]}}}
  passes: {sites.donghai.external: {edge: {cidr: 203.0.113.0/24, pool: [203.0.113.10, 203.0.113.65]}}}
- {rule: T548, fails: {services.files.zone: edge}, passes: {services.files.zone: private}}
- {rule: T549, fails: {zones.private.cidr: 172.32.0.0/12}, passes: {zones.private.cidr: 59.192.0.0/12}}
- {rule: T551, fails: {templates.small-app.openings.0: {port: 22, source: any}}, passes: {templates.small-app.openings.0: {port: 22}}}
- rule: T552
  fails: {templates.small-app.openings.0: {port: 5432, source: extranet}}
  passes: {templates.small-app.openings.0: {port: 5431, source: extranet}}
- rule: T553
  fails: {templates.private-app.openings.0.source: extranet}
  passes: {templates.private-app.openings.0.source: extranet, templates.private-app.zone: extranet}
- rule: T554
  fails: {templates.small-app.openings.0.source: any}
  passes: {templates.small-app.openings.0.source: any, templates.small-app.floating: true}
- rule: T555
  fails: {templates.web-public.openings.+: {port: 443, source: extranet}}
  passes: {templates.web-public.openings.+: {port: 443, protocol: udp, source: extranet}}
- rule: T556
  fails: {services.quorum.zone: private}
  passes: {services.quorum.zone: private, services.quorum.openings: [{port: 2379, source: extranet}]}
- {rule: T557, fails: {zones.department: {cidr: 10.192.0.0/12}}, passes: {zones.departments: {cidr: 10.192.0.0/12}}}
- {rule: T558, fails: {templates.small-app.openings.0: {port: 443}}, passes: {templates.small-app.openings.0: {port: 444}}}
- {rule: T559, fails: {services.certificates.openings.0.port: 444}, passes: {services.certificates.openings.0.source: extranet}}
- rule: T560
  fails: {templates.web-public.openings: [{port: 80, source: any}]}
  passes: {templates.web-public.openings: [{port: 80, source: any}, {port: 8443, source: any}]}
- {rule: T561, fails: {duties.use.cloud-provider: {}}, passes: {duties.operate.second-provider: {}}}
- rule: T562
  fails: {duties.use.clouds: {title: {en: Cloud service provider}}}
  passes: {duties.operate.clouds: {title: {en: Cloud service provider}}}
- {rule: T563, fails: {duties.operate.backup: {}}, passes: {duties.use.backup: {}}}
- rule: T564
  fails: {departments.admin: {quota: {vcpus: 1, ram_gb: 1, disk_gb: 1}}}
  passes: {departments.administration: {quota: {vcpus: 1, ram_gb: 1, disk_gb: 1}}}
- {rule: T565, fails: {duties.use: ~}, passes: {duties: ~}}
- {rule: T566, fails: {departments.sports.title: {zh: 泉州市统计局}}, passes: {departments.sports.title: {zh: 泉州市统计局二处}}}
- {rule: T571, fails: {rules.min_active_sites: 2}, passes: {rules.min_active_sites: 1}}
- {rule: T572, fails: {sites.anxi.limits: {boot: 59s}}, passes: {sites.anxi.limits: {boot: 1m}}}
- {rule: T573, fails: {services.packages: ~}, passes: {services.packages.placement: {donghai: 1}}}
- rule: T574
  fails: {sites.donghai.time_servers: [ntp-1], sites.anxi.time_servers: [ntp-1], sites.changle.time_servers: [ntp-1]}
  passes: {sites.donghai.time_servers: [ntp-1], sites.anxi.time_servers: [ntp-1], sites.changle.time_servers: [ntp-2]}
- rule: T579
  fails: {sites.anxi.time_servers: [ntp.gov.cn]}
  passes: {sites.anxi.time_servers: [ntp.gov.cn], sites.anxi.dns_servers: [10.250.0.53], sites.donghai.time_servers: [10.250.0.1]}
- rule: T581
  fails: {services.backups: &app {kind: app, department: government-services, zone: extranet, placement: {donghai: 1, anxi: 1, changle: 1}}}
  passes: {services.backup-desk: *app}
- rule: T582
  fails: {services.citizen-db.uses: [quorum], services.citizen-db-changle: &store {kind: etcd, department: data-bureau, placement: {donghai: 1, anxi: 1, changle: 1}}}
  passes: {services.citizen-db.uses: [quorum], services.citizen-db-donghai: *store}
- rule: T589
  fails: {images.next: {file: images/debian-13.yaml, release: trixie}, services.citizen-db.image: next}
  passes: {images.next: {file: images/debian-13.yaml, release: trixie}, services.citizen-db.image: next, services.files.image: next}
- rule: T583
  fails: {sites.anxi.role: dr, services.citizen-db.sync: none}
  passes: {sites.anxi.role: dr, services.citizen-db.sync: none, services.citizen-db.placement.anxi: ~}
- rule: T584
  fails:
    sites.north: &north {role: dr, city: beijing, openstack: north, capacity: {vcpus: 100, ram_gb: 100, disk_tb: 10}}
    services.quorum.placement.north: 1
    links:
      - &first {between: [donghai, anxi], kind: leased, latency_ms: 1000, bandwidth_mbps: 100, carrier: telecom, transit: true}
      - &second {<<: *first, between: [anxi, changle]}
      - {<<: *first, between: [changle, north]}
  passes:
    sites.north: *north
    services.quorum.placement.north: 1
    links: [*first, *second, {<<: *first, between: [changle, north], latency_ms: 500}]
- rule: T585
  fails:
    services.content: &mysql
      kind: mysql
      tier: short
      department: data-bureau
      placement: {donghai: 1, anxi: 1, changle: 1}
      sync: city
      flavor: {vcpus: 1, ram_gb: 2, disk_gb: 10}
    tiers.short: {rto: 29s, rpo: 0s, gbt20988: 5}
  passes: {services.content: *mysql, tiers.short: {rto: 30s, rpo: 0s, gbt20988: 5}}
- rule: T575
  fails: {departments.finance.applications.treasury.data: ~}
  passes: {departments.finance.applications.treasury.data: ~, departments.finance.applications.treasury.template: small-app}
- {rule: T576, fails: {templates.small-app.openings.0.protocol: udp}, passes: {templates.small-app.openings.0.protocol: tcp}}
- rule: T577
  fails: {departments.petitions.applications.hotline.needs.attachments.size_gb: 1801}
  passes: {departments.petitions.applications.hotline.needs.attachments.size_gb: 50}
- rule: T578
  fails: {departments.petitions.applications.hotline.needs.attachments.history_gb: 123}
  passes: {departments.petitions.applications.hotline.needs.attachments.history_gb: 122}
- {rule: T601, fails: {drills.monthly-city-cut.schedule: "Thu 24:00"}, passes: {drills.monthly-city-cut.schedule: "Thu 23:59"}}
- {rule: T602, fails: {drills.yearly-table-top.schedule: "2020-05-12 09:00"}, passes: {drills.yearly-table-top.schedule: "2099-05-12 09:00"}}
- rule: T603
  fails: {drills.monthly-city-cut.schedule: hourly, drills.monthly-city-cut.window: 60m}
  passes: {drills.monthly-city-cut.schedule: hourly, drills.monthly-city-cut.window: 59m}
- rule: T890
  fails: {network_flows: {sql: {source: 192.0.2.0/23, target: health, ports: [3300-3306]}}}
  passes: {network_flows: {sql: {source: 192.0.2.0/24, target: health, ports: [3300-3306]}}}
- {rule: T604, fails: {drills.weekly-site-loss-anxi.schedule: "Sat 03:59"}, passes: {drills.weekly-site-loss-anxi.schedule: "Sat 04:00"}}
- {rule: T605, fails: {drills.monthly-city-cut.window: 119s}, passes: {drills.monthly-city-cut.window: 2m}}
- rule: T420
  fails: {billing.prices: [{since: "2020-01-01", vcpu_hour: 1}], departments.tax.owner: city, owners.city.budget: 0}
  passes: {billing.prices: [{since: "2020-01-01", vcpu_hour: 1}], departments.tax.owner: city, owners.city.budget: 999999}
- rule: T421
  fails: {departments.tax.owner: city, owners.city.budget: 1}
  passes: {billing.prices: [{since: "2020-01-01", vcpu_hour: 1}], departments.tax.owner: city, owners.city.budget: 1}
- rule: T422
  fails: {demand.more: {department: tax, site: anxi, since: "2099-01-01", vcpus: 1, approved_by: []}, departments.tax.sites: [donghai]}
  passes: {demand.more: {department: tax, site: anxi, since: "2099-01-01", vcpus: 1, approved_by: []}}
- rule: T885
  fails: {billing.prices: [{since: "2020-01-01", vcpu_hour: 1}], departments.tax.owner: city, owners.city.budget: 999999, demand.more: {department: tax, site: anxi, since: "2099-01-01", vcpus: 200, approved_by: [digital-office]}}
  passes: {billing.prices: [{since: "2020-01-01", vcpu_hour: 1}], departments.tax.owner: city, owners.city.budget: 999999, demand.more: {department: tax, site: anxi, since: "2099-01-01", vcpus: 200, approved_by: []}}
- rule: T885
  fails: {billing.prices: [{since: "2020-01-01", vcpu_hour: 1}, {since: "2099-01-01", vcpu_hour: 999}], departments.tax.owner: city, owners.city.budget: 999999}
  passes: {billing.prices: [{since: "2020-01-01", vcpu_hour: 1}], departments.tax.owner: city, owners.city.budget: 999999}
- rule: T886
  fails: {demand.more: {department: tax, site: anxi, since: "2099-01-01", vcpus: 999999, approved_by: [digital-office]}}
  passes: {demand.more: {department: tax, site: anxi, since: "2099-01-01", vcpus: 999999, approved_by: []}}
- rule: T887
  fails: {owners.city.budget: 1}
  passes: {owners.city.baseline: 1}
- {rule: T606, fails: {drills.monthly-switchover.service: quorum}, passes: {drills.monthly-switchover.service: citizen-db}}
- {rule: T607, fails: {drills.weekly-site-loss.site: changle}, passes: {drills.weekly-site-loss.site: donghai}}
- {rule: T608, fails: {drills: ~}, passes: {drills: {first: {scenario: clock-step}}}}
- {rule: T609, fails: {drills.weekly-site-loss.schedule: "Fri 16:59"}, passes: {drills.weekly-site-loss.schedule: "Fri 17:00"}}
- {rule: T611, fails: {images.debian-12.file: images/debian-99.yaml}, passes: {images.debian-12.file: elsewhere/debian-99.yaml}}
- {rule: T819, fails: {sites.anxi.access: {floating: true}}, passes: {sites.anxi.access: {jump: [bastion]}}}
