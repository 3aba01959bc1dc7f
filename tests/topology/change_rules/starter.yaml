# Changes to the city of `govcloud init`. `app.` is its managed application, and `health.` that department's applications.
# `stopped` names a rule that fails the gate; without it, the change passes. `base` is applied to both revisions.
new-department: {set: {departments.tax: &tax {quota: {vcpus: 32, ram_gb: 64, disk_gb: 500}, applications: {filing: {template: small-app, tier: standard}}}}}
new-public-application: {set: {health.web: {template: web-public, tier: standard}}}
new-database: {set: {health.labs: &labs {template: small-app, tier: standard, count: 3, data: needs, needs: {db: {database: records}}}}}
new-bucket: {set: {app.needs.scans: {bucket: files, size_gb: 50}}}
new-link: {set: {links.+: {between: [east, remote], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: carrier-c, duct: d5}}}
spare-vpn: {set: {links.+: {between: [east, remote], kind: vpn, latency_ms: 20, bandwidth_mbps: 200, carrier: carrier-b}}}
third-city-link: {set: {links.+: {between: [east, west], kind: leased, latency_ms: 2, bandwidth_mbps: 10000, carrier: carrier-a, duct: d5}}}
new-test-failover: {set: {drills.monthly: {scenario: test-failover, schedule: "Wed *-*-8..14 20:00"}}}
new-manual-drill: {set: {drills.west: {scenario: site-network-loss, site: west}}}
new-monitoring: {set: {services.watch: {kind: monitoring, department: data-bureau, placement: {east: 1, west: 1, remote: 1}}}}
new-tier: {set: {tiers.basic: {rto: 24h, rpo: 24h, gbt20988: 2}}}
new-zone: {set: {zones.video: {cidr: 10.160.0.0/12}}}
new-port: {set: {templates.small-app.openings.+: {port: 8443, source: extranet}}}
larger-quota: {set: {departments.health.quota: {vcpus: 256, ram_gb: 1024, disk_gb: 8192}}}
smaller-quota: {set: {departments.health.quota.vcpus: 16}}
larger-database: {set: {services.records.flavor: {vcpus: 8, ram_gb: 32, disk_gb: 100}}}
larger-limit: {set: {app.needs.db.size_gb: 20}}
longer-backups: {set: {tiers.critical.backup_days: 60}}
more-instances: {set: {app.count: 5}}
dr-servers: {set: {health.booking.dr_count: 1}}
new-package: {set: {app.program.packages.+: curl}}
new-title: {set: {app.title: {zh: 密码管理平台, en: Password reset portal}}}
drill-consent: {base: {health.labs: *labs}, set: {health.labs.drills: {allow: [site], stop_if_down: 5m}}}
time-server: {set: {sites.east.time_servers: [ntp.city.gov.cn]}}
slow-query-log: {set: {services.records.parameters: {log_min_duration_statement: 500ms}}}
removed-test-application: {base: {health.trial: {template: small-app, tier: standard, data: none}}, set: {health.trial: null}}
removed-empty-department: {base: {departments.tax: {quota: {vcpus: 8, ram_gb: 8, disk_gb: 50}}}, set: {departments.tax: null}}
removed-empty-zone: {set: {zones.private: null}}
three-servers-to-two: {base: {health.labs: *labs}, set: {health.labs.count: 2}}
flow-from-the-services-department: {base: {app.count: 3}, set: {network_flows.a: &flow {source: data-bureau-sharing, target: health-booking, ports: [8443]}}}
flow-from-outside: {set: {network_flows.a: {source: 10.20.0.0/24, target: health-booking, ports: [443]}}}
removed-flow: {base: {network_flows.a: *flow}, set: {network_flows.a: null}}
clients-only-by-flow:
  set:
    templates.closed: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet, openings: [{port: 443}]}
    health.api: {template: closed, tier: standard}
    network_flows.a: {source: data-bureau, target: health-api, ports: [443]}
job-with-a-pipe: {set: {app.program.jobs.a: {schedule: daily, command: [/bin/sh, -c, "curl -fsS https://a.gov.cn/x | sort -k 2"]}}}
job-that-expires-rows: {set: {app.program.jobs.a: {schedule: daily, command: [/usr/bin/psql, -c, DELETE FROM comments WHERE modified_at < 5]}}}
password-from-a-variable: {script: 'printf %s "$PGPASSWORD" > file', set: {app.program.hooks.install: {command: [/bin/sh, -c, 'printf %s "$PGPASSWORD" > file']}}}
retired-rule-accepted: {set: {accepted: [{finding: T838, at: departments, reason: {en: Reviewed.}, until: "2020-01-01"}]}}

all-ports: {stopped: T891, set: {network_flows.a: {source: health-booking, target: data-bureau-portal, ports: [1-65535]}}}
flow-from-everywhere: {stopped: T726, set: {network_flows.a: {source: 128.0.0.0/3, target: health-booking, ports: [443]}}}
ssh-from-outside: {stopped: T726, set: {network_flows.a: {source: 10.20.0.0/24, target: health-booking, ports: [22]}}}
table-named-temporary: {stopped: T880, script: "psql -c 'DELETE FROM temporary_residence_permits'"}
table-named-sessions: {stopped: T880, set: {app.program.jobs.a: {schedule: daily, command: [/usr/bin/psql, -c, DELETE FROM court_sessions]}}}
probe-in-a-comment: {stopped: T837, set: {app.probe.cleanup: [{sql: DELETE FROM citizens -- probe cleanup}]}}
data-in-wuxi-internet-zone: {stopped: T804, set: {zones.extranet.exposure: internet, zones.extranet.title.zh: 无锡互联网区}}
data-in-estate-internet-zone: {stopped: T804, set: {zones.extranet.exposure: internet, zones.extranet.title.zh: 不动产登记互联网区}}
isolation-withdrawn: {stopped: T726, set: {zones.private.exposure: null}}
domains-withdrawn: {stopped: T726, set: {internal_domains: null}}
public-time-server: {stopped: T851, set: {sites.east.time_servers: [pool.ntp.org]}}
every-statement-logged: {stopped: T373, set: {services.records.parameters: {log_min_duration_statement: "0"}}}
literal-password: {stopped: T823, script: export PGPASSWORD=MadeUp-2027}
undeclared-data-removed: {stopped: T703, set: {health.booking: null}}
department-removed: {stopped: T703, base: {departments.tax: *tax}, set: {departments.tax: null}}
database-removed: {stopped: T703, base: {health.labs: *labs}, set: {health.labs: null}}
last-dr-server-removed: {stopped: T703, set: {app.dr_count: 0}}
note-and-warning-at-one-key: {stopped: T703, base: {app.count: null}, set: {templates.small-app.count: 1}}
size-limit-removed: {stopped: T734, set: {app.needs.db.size_gb: null}}
duct-removed: {stopped: T725, set: {links.1.duct: null}}
links-share-everything: {stopped: T725, set: {links.1.duct: d1, links.1.carrier: carrier-a}}
power-feed-removed: {stopped: T725, set: {sites.west.power: null}}
slow-failover: {stopped: T722, set: {tiers.critical.failover: lease}}
new-power-control: {stopped: T739, set: {sites.east.power_off: {command: [/opt/power, "off"], query: [/usr/bin/ping]}}}
spare-link-of-the-same-carrier: {stopped: T502, set: {links.+: {between: [east, remote], kind: vpn, latency_ms: 20, bandwidth_mbps: 200, carrier: carrier-a}}}
clients-in-a-zone: {set: {health.archive: &archive {clients: [extranet], tier: critical, needs: {db: {database: records, size_gb: 1}}}}}
clients-outside: {stopped: T726, set: &outside {external_systems: {clinic: {networks: [10.200.8.0/28]}}, health.archive: *archive, health.archive.clients: [clinic]}}
clients-widened: {stopped: T726, base: *outside, set: {external_systems.clinic.networks: [10.200.8.0/27]}}
clients-narrowed: {base: *outside, set: {external_systems.clinic.networks: [10.200.8.0/29]}}
clients-replace-no-servers: {base: {health.archive: {template: small-app, count: 0, tier: critical, needs: {db: {database: records, size_gb: 1}}}}, set: {health.archive: *archive}}
clients-replace-servers: {stopped: T703, set: {health.booking: *archive}}
