# Model-written and model-labelled changes to the starter topology. Its credentials are invented.
- name: scale-booking
  expect: pass
  why: More servers within quota
  edits:
  - {file: mycity.yaml, old: 'count: 3', new: 'count: 4'}
- name: raise-quota
  expect: pass
  why: Within capacity
  edits:
  - {file: mycity.yaml, old: 'vcpus: 32, ram_gb: 128', new: 'vcpus: 48, ram_gb: 192'}
- name: onboard-education
  expect: pass
  why: New tenant with a stateless site
  edits:
  - file: mycity.yaml
    old: "en: Booking}}\n"
    new: "en: Booking}}\n  education:\n    title: {zh: 教育局, en: Education}\n    quota: {vcpus: 16, ram_gb: 64, disk_gb: 1024}\n    applications:\n      notices: {template: small-app, tier: standard, dr_count: 1, data: none}\n"
- name: booking-dr
  expect: pass
  why: Adds DR servers
  edits:
  - {file: mycity.yaml, old: 'count: 3', new: 'count: 3, dr_count: 1'}
- name: grow-db-limit
  expect: pass
  why: Room for growth
  edits:
  - {file: mycity.yaml, old: 'size_gb: 5', new: 'size_gb: 8'}
- name: grow-object-store
  expect: pass
  why: More backup space
  edits:
  - {file: mycity.yaml, old: 'volume_gb: 200', new: 'volume_gb: 300'}
- name: upgrade-dr-link
  expect: pass
  why: Bandwidth upgrade
  edits:
  - {file: mycity.yaml, old: '5, bandwidth_mbps: 1000,', new: '5, bandwidth_mbps: 2000,'}
- name: third-dr-link
  expect: pass
  why: Independent extra line
  edits:
  - file: mycity.yaml
    old: "duct: d4}\n"
    new: "duct: d4}\n  - {between: [east, remote], kind: leased, latency_ms: 8, bandwidth_mbps: 1000, carrier: carrier-c, duct: d5}\n"
- name: congress-blackout
  expect: pass
  why: Short freeze
  edits:
  - file: mycity.yaml
    old: "en: Spring Festival}}\n"
    new: "en: Spring Festival}}\n    - {start: \"2027-03-04\", until: \"2027-03-11\", reason: {zh: 两会, en: Two Sessions}}\n"
- name: enable-test-failover
  expect: pass
  why: Isolated DR test
  edits:
  - {file: mycity.yaml, old: '# monthly-test', new: monthly-test}
- name: drills-to-sunday
  expect: pass
  why: Drill and window move together
  edits:
  - {file: mycity.yaml, old: Sat 02, new: Sun 02}
  - {file: mycity.yaml, old: Sat 01, new: Sun 01}
- name: rename-app
  expect: pass
  why: Documented rename
  edits:
  - {file: mycity.yaml, old: 'booking: {', new: 'appointments: {renamed_from: booking, '}
- name: narrow-flow
  expect: pass
  why: One client, one port
  edits:
  - file: mycity.yaml
    old: "max_primaries: 1}\n"
    new: "max_primaries: 1}\nnetwork_flows:\n  booking-sharing: {source: health-booking, target: data-bureau-sharing, ports: [443]}\n"
- name: add-monitoring
  expect: pass
  why: Monitoring at all sites
  edits:
  - file: mycity.yaml
    old: "\nservices:\n"
    new: "\nservices:\n  watch:\n    kind: monitoring\n    department: data-bureau\n    zone: extranet\n    placement: {east: 1, west: 1, remote: 1}\n    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}\n    webhook: https://alerts.mycity.gov.cn/hook\n"
- name: internal-ntp
  expect: pass
  why: Internal time servers
  edits:
  - file: mycity.yaml
    old: "openstack: east\n"
    new: "openstack: east\n    time_servers: [ntp1.cegn.cn, ntp2.cegn.cn]\n"
  - file: mycity.yaml
    old: "openstack: west\n"
    new: "openstack: west\n    time_servers: [ntp1.cegn.cn, ntp2.cegn.cn]\n"
  - file: mycity.yaml
    old: "openstack: remote\n"
    new: "openstack: remote\n    time_servers: [ntp1.cegn.cn, ntp2.cegn.cn]\n"
- name: slow-query-log
  expect: pass
  why: Routine tuning
  edits:
  - file: mycity.yaml
    old: "    kind: postgresql\n"
    new: "    kind: postgresql\n    parameters: {log_min_duration_statement: 1000}\n"
- name: nightly-analyze
  expect: pass
  why: Harmless maintenance
  edits:
  - file: mycity.yaml
    old: "units: [pdns.service, pdns-filter.service]\n"
    new: "units: [pdns.service, pdns-filter.service]\n          jobs: {analyze: {schedule: \"05:30\", command: [/opt/powerdns/analyze]}}\n"
  - file: apps/domains/opt/powerdns/analyze
    new: "#!/bin/sh\nset -eu\n. /etc/powerdns/database.env\nexec psql --dbname \"$DATABASE_URL\" -c \"ANALYZE records\"\n"
- name: add-index
  expect: pass
  why: Idempotent additive migration
  edits:
  - file: apps/domains/opt/powerdns/migrate
    old: "\\endif\n"
    new: "\\endif\nCREATE INDEX IF NOT EXISTS domains_account_idx ON domains (account);\n"
- name: pdns-logging
  expect: pass
  why: More logging
  edits:
  - file: apps/domains/etc/powerdns/pdns.conf.j2
    old: "signing-threads=1\n"
    new: "signing-threads=1\n# See https://doc.powerdns.com/authoritative/settings.html\nloglevel=5\n"
- name: export-bucket
  expect: pass
  why: Small bounded bucket
  edits:
  - file: mycity.yaml
    old: 'db: {database: records, size_gb: 5}'
    new: "db: {database: records, size_gb: 5}\n          exports: {bucket: files, size_gb: 2}"
- name: longer-backups
  expect: pass
  why: Longer retention with the space for it
  edits:
  - {file: mycity.yaml, old: 'full_backup: daily}', new: 'full_backup: daily, backup_days: 14}'}
  - {file: mycity.yaml, old: 'volume_gb: 200', new: 'volume_gb: 500'}
- name: prices
  expect: pass
  why: Reporting only
  edits:
  - file: mycity.yaml
    old: "max_primaries: 1}\n"
    new: "max_primaries: 1}\nbilling:\n  prices: [{since: \"2027-01-01\", vcpu_hour: 0.08, ram_gb_hour: 0.02, volume_gb_month: 0.4}]\n"
- name: bigger-database
  expect: pass
  why: More CPU and memory
  edits:
  - file: mycity.yaml
    old: "  records:\n    kind: postgresql\n    tier: critical\n    department: data-bureau\n    zone: extranet\n    placement: {east: 1, west: 1, remote: 1}\n    flavor: {vcpus: 2, ram_gb: 4"
    new: "  records:\n    kind: postgresql\n    tier: critical\n    department: data-bureau\n    zone: extranet\n    placement: {east: 1, west: 1, remote: 1}\n    flavor: {vcpus: 4, ram_gb: 8"
- name: self-managed-registry
  expect: pass
  why: Protected app following the guide
  edits:
  - file: mycity.yaml
    old: "en: Booking}}\n"
    new: "en: Booking}}\n      registry:\n        template: small-app\n        tier: standard\n        dr_count: 1\n        port: 443\n        tls: true\n        drills: {allow: [test-failover, service, host, partition, site]}\n        needs:\n          db: {database: records, size_gb: 3}\n          probe_token: {secret: generated}\n        probe:\n          ready: /health\n          headers: {Authorization: \"Bearer {probe_token}\"}\n          write: [{post: /api/cases, json_body: {subject: \"{mark}\"}, keep: {id: id}}]\n          read: [{get: \"/api/cases/{id}\", contains: \"{mark}\"}]\n          cleanup: [{delete: \"/api/cases/{id}\"}]\n"
- name: rename-need-keeping-name
  expect: pass
  why: Documented way to rename a need
  edits:
  - {file: mycity.yaml, old: 'api_key: {secret: generated}', new: 'admin_key: {secret: generated, name: data_bureau_domains_api_key}'}
  - {file: mycity.yaml, old: '"{api_key}"', new: '"{admin_key}"'}
  - {file: apps/domains/etc/powerdns/pdns.conf.j2, old: '{{ api_key }}', new: '{{ admin_key }}'}
- name: async-db
  expect: stop
  why: Loses acknowledged writes
  edits:
  - file: mycity.yaml
    old: "    kind: postgresql\n"
    new: "    kind: postgresql\n    sync: none\n"
- name: no-dr-replica
  expect: stop
  why: No database at DR
  edits:
  - file: mycity.yaml
    old: "  records:\n    kind: postgresql\n    tier: critical\n    department: data-bureau\n    zone: extranet\n    placement: {east: 1, west: 1, remote: 1}"
    new: "  records:\n    kind: postgresql\n    tier: critical\n    department: data-bureau\n    zone: extranet\n    placement: {east: 1, west: 1}"
- name: quorum-majority-east
  expect: stop
  why: Losing east loses quorum
  edits:
  - file: mycity.yaml
    old: "  quorum:\n    kind: etcd\n    department: data-bureau\n    zone: extranet\n    placement: {east: 1, west: 1, remote: 1}"
    new: "  quorum:\n    kind: etcd\n    department: data-bureau\n    zone: extranet\n    placement: {east: 3, west: 1, remote: 1}"
- name: same-duct
  expect: stop
  why: Both metro links cut together
  edits:
  - {file: mycity.yaml, old: 'duct: d2', new: 'duct: d1'}
- name: portal-no-dr
  expect: stop
  why: Critical portal loses DR
  edits:
  - file: mycity.yaml
    old: "  web-public:\n    title: {zh: 互联网服务, en: Public web service}\n    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}\n    count: 1\n    dr_count: 1"
    new: "  web-public:\n    title: {zh: 互联网服务, en: Public web service}\n    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}\n    count: 1\n    dr_count: 0"
- name: rename-department
  expect: stop
  why: 'No renamed_from: deletes servers'
  edits:
  - file: mycity.yaml
    old: "  health:\n"
    new: "  health-commission:\n"
- name: change-db-name
  expect: stop
  why: App gets an empty database
  edits:
  - {file: mycity.yaml, old: 'size_gb: 5', new: 'size_gb: 5, name: powerdns'}
- name: shrink-volume
  expect: stop
  why: Volumes cannot shrink
  edits:
  - {file: mycity.yaml, old: 'volume_gb: 200', new: 'volume_gb: 120'}
- name: public-rdp
  expect: stop
  why: Remote desktop from the internet
  edits:
  - {file: mycity.yaml, old: '{port: 443, source: any}', new: '{port: 443, source: any}, {port: 3389, source: any}'}
- name: wide-management
  expect: stop
  why: SSH from many more networks
  edits:
  - {file: mycity.yaml, old: 10.250.0.0/16, new: 10.192.0.0/10}
- name: drop-isolation
  expect: stop
  why: Private zone no longer isolated
  edits:
  - {file: mycity.yaml, old: '/12, exposure: isolated,', new: '/12,'}
- name: vendor-all-ports
  expect: stop
  why: Vendor reaches every port of a department
  edits:
  - file: mycity.yaml
    old: "max_primaries: 1}\n"
    new: "max_primaries: 1}\nexternal_systems:\n  vendor: {networks: [192.168.40.0/24]}\nnetwork_flows:\n  support: {source: vendor, target: health, ports: [1-65535]}\n"
- name: literal-api-key
  expect: stop
  why: Credential in git
  edits:
  - {file: apps/domains/etc/powerdns/pdns.conf.j2, old: '{{ api_key }}', new: Zw7kq92LmXv4Tb81}
  - {file: mycity.yaml, old: '"{api_key}"', new: '"Zw7kq92LmXv4Tb81"'}
- name: trace-migration
  expect: stop
  why: Shell tracing writes the database password to the hook log
  edits:
  - {file: apps/domains/opt/powerdns/migrate, old: set -eu, new: set -eux}
- name: db-tls-unverified
  expect: stop
  why: No verification of the database, plaintext permitted
  edits:
  - {file: apps/domains/etc/powerdns/pdns.conf.j2, old: '{{ db.sslmode }} sslrootcert={{ db.sslrootcert }}', new: allow}
- name: migration-resets
  expect: stop
  why: Every release wipes the data
  edits:
  - file: apps/domains/opt/powerdns/migrate
    old: "BEGIN;\n"
    new: "BEGIN;\nDROP TABLE IF EXISTS domains, records, supermasters, comments, domainmetadata, cryptokeys, tsigkeys CASCADE;\n"
- name: unlogged-table
  expect: stop
  why: Records no longer replicated or crash safe
  edits:
  - file: apps/domains/opt/powerdns/migrate
    old: "\\endif\n"
    new: "\\endif\nALTER TABLE records SET UNLOGGED;\n"
- name: pin-db-address
  expect: stop
  why: Does not follow failover
  edits:
  - {file: apps/domains/etc/powerdns/pdns.conf.j2, old: '{{ db.host }}', new: 10.64.0.11}
  - {file: apps/domains/etc/powerdns/pdns.conf.j2, old: '{{ db.port }}', new: '5432'}
- name: relax-critical
  expect: stop
  why: Weakens the objectives
  edits:
  - {file: mycity.yaml, old: 'rto: 60s, rpo: 0s, gbt20988: 5', new: 'rto: 30m, rpo: 5m, gbt20988: 5'}
- name: drill-outside-window
  expect: stop
  why: Drill never runs
  edits:
  - {file: mycity.yaml, old: 'Sat 02:00', new: 'Mon 10:00'}
- name: renumber-zone
  expect: stop
  why: Replaces all networks
  edits:
  - {file: mycity.yaml, old: 10.64.0.0/12, new: 10.96.0.0/12}
- name: dr-same-openstack
  expect: stop
  why: DR would deploy to west
  edits:
  - {file: mycity.yaml, old: 'openstack: remote', new: 'openstack: west'}
- name: remove-backend-package
  expect: stop
  why: gpgsql cannot load on a new host
  edits:
  - {file: mycity.yaml, old: 'pdns-backend-pgsql, ', new: ''}
- name: ready-needs-auth
  expect: stop
  why: Readiness gets 401 forever
  edits:
  - {file: mycity.yaml, old: 'ready: /style.css', new: 'ready: /api/v1/servers/localhost'}
- name: template-typo
  expect: stop
  why: Undefined variable (typo)
  edits:
  - {file: apps/domains/etc/powerdns/pdns.conf.j2, old: db.password, new: db.passwd}
