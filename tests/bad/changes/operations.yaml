# Boundary cases of the security and operations review, as changes to tests/topology/prefecture.py.
# `fails` must trigger the rule, and the near miss `passes` must not. Paths that start with `app.` are below the managed
# application `notes`.
- {rule: T551, fails: {templates.web.openings.+: {port: 8848, source: any}}, passes: {templates.web.openings.+: {port: 8848}}}
- {rule: T551, fails: {templates.web.openings.+: {port: 161, protocol: udp, source: any}}, passes: {templates.web.openings.+: {port: 161, source: any}}}
- {rule: T552, fails: {templates.small.openings.+: {port: 20880, source: extranet}}, passes: {templates.small.openings.+: {port: 8888, source: extranet}}}
- {rule: T552, fails: {templates.web.openings.+: {port: 7001, source: edge}}, passes: {templates.web.openings.+: {port: 8443, source: edge}}}
- rule: T574
  fails: {sites.east.access: {jump: [a@gate]}, sites.west.access: {jump: ["b@gate:2222"]}, sites.far.access: {jump: [c@Gate]}}
  passes: {sites.east.access: {jump: [a@gate-1]}, sites.west.access: {jump: [a@gate-2]}, sites.far.access: {jump: [a@gate-3]}}
- {rule: T801, fails: {templates.web.openings.+: {port: 18080, source: any}}, passes: {templates.web.openings.+: {port: 8443, source: any}}}
- {rule: T802, fails: {services.files.openings: [{port: 8080, source: any}]}, passes: {services.files.openings: [{port: 8080, source: extranet}]}}
- {rule: T802, fails: {services.records.openings: [{port: 5432, source: edge}]}, passes: {services.entrance.openings: [{port: 53, source: any}]}}
- {rule: T803, fails: {services.records.openings: [{port: 22, source: extranet}]}, passes: {services.records.openings: [{port: 5432, source: extranet}]}}
- rule: T804
  fails: {zones.dmz: &dmz {cidr: 10.192.0.0/12, exposure: internet}, services.files.zone: dmz}
  passes: {zones.dmz: &zone {cidr: 10.192.0.0/12}, services.files.zone: dmz}
- {rule: T805, fails: {templates.web.openings.+: {port: 5236}}, passes: {templates.small.openings.+: {port: 5236}}}
- {rule: T806, fails: {templates.web.openings: []}, passes: {templates.web.openings.0.source: edge}}
- {rule: T807, fails: {templates.web.zone: private}, passes: {zones.public-security: *zone, templates.web.zone: public-security}}
- {rule: T807, fails: {zones.dmz: *dmz}, passes: {zones.dmz: *dmz, templates.web.zone: dmz}}
- {rule: T808, fails: {templates.small.zone: private}, passes: {zones.health: *zone, templates.small.zone: health}}
- {rule: T808, fails: {services.records.zone: private, app.template: web}, passes: {services.records.zone: private}}
- {rule: T809, fails: {templates.small.openings.+: {port: 23}}, passes: {templates.small.openings.+: {port: 22}}}
- {rule: T811, fails: {management: 10.250.0.0/15}, passes: {management: 10.250.0.0/16}}
- {rule: T811, fails: {sites.east.access.management: 36.110.0.0/23}, passes: {sites.east.access.management: 59.200.0.0/16}}
- {rule: T812, fails: {sites.east.access.jump: [root@gate]}, passes: {sites.east.access.jump: [rooter@gate]}}
- {rule: T812, fails: {images.debian-12.user: root}, passes: {images.debian-12.user: admin}}
- {rule: T813, fails: {sites.east.roles: {reader: member}}, passes: {sites.east.roles: {manager: member, reader: observer}}}
- {rule: T813, fails: {sites.east.roles: {manager: admin}}, passes: {sites.east.roles: {manager: project_admin, member: _member_}}}
- rule: T814
  fails: {duties.supervise.office.keys: [ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAAAgQCtooShortToBeSafe]}
  passes: {duties.supervise.office.keys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl]}
- {rule: T815, fails: {duties.supervise.office.evidence: "file:///tmp/heads"}, passes: {duties.supervise.office.evidence: "file:///mnt/tmp/heads"}}
- rule: T816
  fails: {accepted_drift: [{id: a1, reason: {en: Migration}, until: "2099-01-01"}]}
  passes: {accepted_drift: [{id: a1, reason: {en: Migration}, until: "2027-01-01"}]}
- rule: T817
  fails: {cloud: a-prefecture-with-a-long-name-1, duties.supervise.the-office-of-big-data1: {}}
  passes: {cloud: a-prefecture-with-a-long-name-1, duties.supervise.the-office-of-big-data: {}}
- {rule: T818, fails: {zones.private.cidr: 8.0.0.0/12}, passes: {zones.private.cidr: 59.192.0.0/12}}
- {rule: T821, fails: {app.probe.headers: {X-Api-Key: 9f8e7d6c5b4a}}, passes: {app.probe.headers: {X-Api-Key: "{token}"}}}
- {rule: T831, fails: {sites.east.power_off.limit: 4s}, passes: {sites.east.power_off.limit: 5s}}
- {rule: T832, fails: {sites.east.power_off.query: [/bin/true]}, passes: {sites.east.power_off.query: [/bin/sh, -c, "ipmitool -H $0 power status | grep -q off"]}}
- {rule: T835, fails: {app.program.hooks.install: {command: [/opt/a, "&&", /opt/b]}}, passes: {app.program.hooks.install: {command: [/opt/a, "a && b"]}}}
- {rule: T835, fails: {app.program.hooks.install: {command: [/opt/a --all]}}, passes: {app.program.hooks.install: {command: [/opt/a, --all]}}}
- rule: T836
  fails: {app.probe.read: [{command: [echo, "{mark}"], contains: "{mark}"}]}
  passes: {app.probe.read: [{command: [/opt/find, "{mark}"], contains: "{mark}"}]}
- rule: T836
  fails: {app.probe.read: [{sql: "SELECT {mark}", contains: "{mark}"}]}
  passes: {app.probe.read: [{sql: "SELECT body FROM notes WHERE body = {mark}", contains: "{mark}"}]}
- rule: T836
  fails: {app.probe.read: [{post: /notes, body: "{mark}", contains: "{mark}"}]}
  passes: {app.probe.read: [{post: /search, body: "{mark}", contains: "{mark}"}]}
- {rule: T837, fails: {app.probe.cleanup: [{sql: DELETE FROM notes}]}, passes: {app.probe.cleanup: [{sql: "DELETE FROM notes WHERE id = {id}"}]}}
- rule: T837
  fails: {app.probe.cleanup: [{sql: DELETE FROM notes WHERE body IS NOT NULL}]}
  passes: {app.probe.cleanup: [{sql: "DELETE FROM notes WHERE body IS NOT NULL AND id = {id}"}]}
- {rule: T837, fails: {app.probe.cleanup: [{delete: /notes}]}, passes: {app.probe.cleanup: [{delete: "/notes/{id}"}]}}
- {rule: T841, fails: {sites.west.location: {latitude: 28.04, longitude: 115.0}}, passes: {sites.west.location: {latitude: 28.05, longitude: 115.0}}}
- {rule: T842, fails: {sites.far.location: {latitude: 27.11, longitude: 115.0}}, passes: {sites.far.location: {latitude: 27.1, longitude: 115.0}}}
- {rule: T843, fails: {sites.west.location: {latitude: 29.4, longitude: 115.0}}, passes: {sites.west.location: {latitude: 29.3, longitude: 115.0}}}
- {rule: T844, fails: {links.2.latency_ms: 1.5}, passes: {links.2.latency_ms: 1.6}}
- {rule: T844, fails: {sites.west.location: ~, links.0.latency_ms: 0}, passes: {sites.west.location: ~, links.0.latency_ms: 0.05}}
- {rule: T845, fails: {links.1.carrier: ctcc}, passes: {links.1.carrier: cucc}}
- {rule: T845, fails: {links.1.duct: duct-01}, passes: {links.1.duct: d11}}
- {rule: T845, fails: {sites.west.power: [east-substation]}, passes: {sites.east.power: [grid-east, east-substation], sites.west.power: [grid-east-2]}}
- {rule: T845, fails: {sites.far.city: linjiang-shi}, passes: {sites.far.city: linjing}}
- {rule: T845, fails: {sites.west.openstack: East}, passes: {sites.west.openstack: east-2}}
- rule: T846
  fails: {sites.east.access.jump: [a@gate], sites.far.access.jump: [b@gate]}
  passes: {sites.east.access.jump: [a@gate], sites.far.access.jump: [a@gate-far]}
- {rule: T847, fails: {sites.west.power: ~}, passes: {sites.far.power: ~}}
- {rule: T848, fails: {links.1.bandwidth_mbps: 999}, passes: {links.1.bandwidth_mbps: 1000}}
- rule: T848
  fails: {links.1.kind: vpn}
  passes: {links.+: {between: [east, west], kind: vpn, latency_ms: 9, bandwidth_mbps: 100, carrier: unicom, duct: d9}}
- {rule: T849, fails: {links.2.kind: vpn, links.3.kind: vpn}, passes: {links.2.kind: vpn}}
- rule: T849
  fails: {sites.north: &north {role: dr, city: north, openstack: north, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}}
  passes: {sites.north: *north, links.+: {between: [east, north], kind: vpn, latency_ms: 9, bandwidth_mbps: 100, carrier: unicom}}
- {rule: T851, fails: {sites.east.time_servers: [ntp.aliyun.com]}, passes: {sites.east.time_servers: [ntp.linjiang.gov.cn, ntp.linjiang.cn, ntp-1]}}
- {rule: T851, fails: {sites.east.time_servers: [203.107.6.88]}, passes: {sites.east.time_servers: [10.250.0.5, 59.200.0.5]}}
- {rule: T852, fails: {services.watch.webhook: "https://oapi.dingtalk.com/robot/send"}, passes: {services.watch.webhook: "https://alerts.ops.internal/send"}}
- {rule: T852, fails: {services.watch.webhook: "http://localhost:8060/"}, passes: {services.watch.webhook: "http://10.250.0.9:8060/"}}
- {rule: T852, fails: {services.watch.remote_write: {a: {url: "https://metrics.aliyuncs.com/w"}}}, passes: {services.watch.remote_write: {a: {url: "http://10.250.0.9/w"}}}}
- {rule: T579, fails: {services.watch.remote_write: {a: {url: "https://metrics.gov.cn/w"}}}, passes: {services.watch.remote_write: {a: {url: "https://metrics.internal/w"}}}}
- {rule: T853, fails: {app.program.hooks.install: {command: [wget, "https://github.com/a"]}}, passes: {app.program.hooks.install: {command: [wget, "http://127.0.0.1/a"]}}}
- {rule: T860, fails: {tiers.critical.full_backup: ~}, passes: {tiers.critical.full_backup: ~, tiers.critical.gbt20988: 3}}
- {rule: T861, fails: {tiers.critical.backup_days: 6}, passes: {tiers.low.backup_days: 6}}
- rule: T862
  fails: {services.spare: &spare {kind: postgresql, tier: low, department: cloud, placement: {east: 2}, volume_gb: 500}, tiers.low.rto: 21m}
  passes: {services.spare: *spare, tiers.low.rto: 22m}
- {rule: T862, fails: {services.spare: *spare, tiers.low.rpo: 59s}, passes: {services.spare: *spare, tiers.low.rpo: 60s}}
- {rule: T863, fails: {tiers.critical.rto: 61m}, passes: {tiers.critical.rto: 60m}}
- {rule: T863, fails: {tiers.low.rto: 0s}, passes: {tiers.low.rto: 30d, tiers.low.rpo: 7d}}
- {rule: T864, fails: {app.count: 0}, passes: {app.dr_count: 0}}
- rule: T864
  fails: {sites.west.role: dr, services.records.sync: none, services.records.placement.west: ~}
  passes: {sites.west.role: dr, services.records.sync: none, services.records.placement.west: ~, tiers.critical.rto: 7m, tiers.critical.rpo: 1s}
- {rule: T865, fails: {services.watch.placement: {east: 2}}, passes: {services.watch.placement: {east: 1, far: 1}}}
- rule: T866
  fails: {departments.health.applications.portal.data: own-replication, departments.health.sites: [east]}
  passes: {departments.health.applications.portal.data: own-replication}
- {rule: T866, fails: {templates.web.volume_gb: 10, templates.web.openings.+: {port: 3306}}, passes: {templates.web.volume_gb: 10}}
- {rule: T867, fails: {app.probe.timeout: 4h}, passes: {app.probe.timeout: 1m}}
- {rule: T867, fails: {app.run: one, app.program.start_timeout: 5h}, passes: {app.program.start_timeout: 5h}}
- {rule: T868, fails: {services.records.connections: 1639}, passes: {services.records.connections: 1638}}
- {rule: T868, fails: {services.records.parameters: {shared_buffers: 7GB}}, passes: {services.records.parameters: {shared_buffers: 6GB, work_mem: 64MB}}}
- {rule: T868, fails: {services.records.parameters: {shared_buffers: 2G}}, passes: {services.records.parameters: {shared_buffers: 16384}}}
- rule: T869
  fails: {departments.cloud.quota.vcpus: 200, departments.health.quota.vcpus: 200, departments.tax.quota: &least {vcpus: 1, ram_gb: 1, disk_gb: 1}}
  passes: {departments.cloud.quota.vcpus: 200, departments.health.quota.vcpus: 199, departments.tax.quota: *least}
- {rule: T871, fails: {drills.loss.level: tabletop}, passes: {drills.loss.level: full}}
- {rule: T871, fails: {drills.loss.scenario: clock-step}, passes: {drills.loss.schedule: "Sat *-05-1..7 02:00"}}
- {rule: T871, fails: {drills.loss.schedule: "Sat 2090..2099-05-1..7 02:00"}, passes: {drills.loss.schedule: ~}}
- {rule: T872, fails: {drills.loss.window: 9m}, passes: {drills.loss.window: 10m}}
- {rule: T873, fails: {drills.loss.schedule: "Mon *-*-1..7 07:01"}, passes: {drills.loss.schedule: "Mon *-*-1..7 07:00"}}
- {rule: T873, fails: {drills.loss.schedule: "02:00"}, passes: {drills.loss.schedule: "Wed,Sat,Sun 02:00"}}
- rule: T874
  fails: {services.spare: {kind: postgresql, department: cloud, placement: {east: 1}}, drills.crash: {scenario: primary-crash, service: spare}}
  passes: {services.spare: *spare, drills.crash: {scenario: primary-crash, service: spare}}
- rule: T874
  fails: {sites.west.role: dr, services.records.sync: none, services.records.placement.west: ~}
  passes: {sites.west.role: dr, services.records.sync: none, services.records.placement.west: ~, drills.loss.level: tabletop, tiers.critical.rpo: 1s}
- {rule: T876, fails: {app.program.hooks.migrate: {command: [env, PGSSLMODE=disable, /opt/migrate]}}, passes: {app.program.hooks.migrate: {command: [env, PGSSLMODE=verify-full, /opt/migrate]}}}
- {rule: T880, fails: {app.program.hooks.migrate: {command: [psql, -c, DELETE FROM notes]}}, passes: {app.program.hooks.migrate: {command: [psql, -c, DELETE FROM notes WHERE expired]}}}
- rule: T880
  fails: {app.needs.scans: &scans {folder: /srv/scans, store: files}, app.program.hooks.install: {command: [sh, -c, "rm -rf /srv/scans/*"]}}
  passes: {app.needs.scans: *scans, app.program.hooks.install: {command: [sh, -c, "rm -rf /srv/scans-cache/*"]}}
- rule: T881
  fails: {app.program.artifacts: [{<<: &jar {sha256: 77657f30b7e90d70f727712ce1c967f430fd6a5e9f458d32d8c6df0635345f47, to: /opt/notes, url: "https://example.org/a-1.0.jar"}, url: "http://localhost:8000/a.jar"}]}
  passes: {app.program.artifacts: [*jar]}
- {rule: T882, fails: {sites.far.time_servers: [ntp.east.internal]}, passes: {sites.far.time_servers: [ntp.east.internal, ntp.far.internal]}}
- {rule: T882, fails: {sites.far.time_servers: [ntp1.linjiang.gov.cn, ntp-west]}, passes: {sites.far.time_servers: [ntp-dr.linjiang.gov.cn]}}
- {rule: T882, fails: {sites.far.time_servers: [10.66.0.5]}, passes: {sites.far.time_servers: [10.64.0.5]}}
- rule: T882
  fails: {sites.east.time_servers: [10.250.0.5, 10.250.0.6], sites.far.time_servers: [10.250.0.5]}
  passes: {sites.east.time_servers: [ntp1.linjiang.gov.cn], sites.far.time_servers: [ntp3.linjiang.gov.cn]}
- {rule: T882, fails: {sites.far.access.jump: [ops@gate-west]}, passes: {sites.far.access.jump: [ops@gate-northwest]}}
- rule: T882
  fails: {sites.east.access.management: 10.251.0.0/24, sites.far.power_off: {command: [/usr/bin/ssh, ops@10.251.0.9, "off"], query: [/opt/is-off]}}
  passes: {sites.far.access.management: 10.251.0.0/24, sites.far.power_off: {command: [/usr/bin/ssh, ops@10.251.0.9, "off"], query: [/opt/is-off]}}
- {rule: T883, fails: {services.packages.placement: {east: 1, west: 1}}, passes: {services.packages.placement: {east: 1, far: 1}}}
- rule: T883
  fails: {services.records.placement: {east: 1, west: 1}, tiers.low.gbt20988: 4}
  passes: {services.records.placement: {east: 1, west: 1}, tiers.low.gbt20988: 3}
- {rule: T884, fails: {services.records.connections: 1001}, passes: {services.records.connections: 1000}}
- {rule: T884, fails: {services.records.connections: 1601, services.records.flavor.vcpus: 8}, passes: {services.records.connections: 1600, services.records.flavor.vcpus: 8}}
- rule: T891
  fails: {network_flows.a: {source: cloud, target: health-notes, ports: [30000-30128]}}
  passes: {network_flows.a: {source: cloud, target: health-notes, ports: [30000-30127]}}
