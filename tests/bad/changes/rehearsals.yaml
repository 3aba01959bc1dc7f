# Boundary cases of the review of drills on production, as changes to tests/topology/rehearsal_town.py.
# `fails` must trigger only this rule, and the near miss `passes` none.
- rule: T641
  fails: {drills.weekly: {scenario: host-network-loss, host: records-a-2}}
  passes: {drills.weekly: {scenario: host-network-loss, host: records-a-1, schedule: "Sat 02:00"}}
- {rule: T641, fails: {drills.weekly: {scenario: one-line-cut, link: a-b}}, passes: {drills.weekly: {scenario: one-line-cut, link: a-b-one}}}
- rule: T641
  fails: {drills.weekly: {scenario: test-failover, applications: [health-boking], schedule: "Tue 14:00"}}
  passes: {drills.weekly: {scenario: test-failover, applications: [health-booking], source: backup, schedule: "Tue 14:00"}}
- {rule: T641, fails: {drills.weekly: {scenario: test-failover, applications: [health-portal]}}, passes: {}}
- {rule: T641, fails: {drills.weekly.host: records-a-1}, passes: {}}
- {rule: T641, fails: {drills.weekly.source: backup}, passes: {}}
- {rule: T642, fails: {rehearsals.blackouts.0.until: "2027-02-05"}, passes: {rehearsals.blackouts.0.until: "2027-02-06"}}
- {rule: T643, fails: {rehearsals.windows.0.schedule: "Sat 25:00"}, passes: {rehearsals.windows.0.schedule: "01:00"}}
- rule: T644
  fails: {drills.weekly: {scenario: one-line-cut, schedule: "Sat 02:00"}}
  passes: {drills.weekly: {scenario: city-partition, schedule: "Sat 02:00"}}
- {rule: T644, fails: {drills.weekly.scenario: api-outage}, passes: {drills.weekly.scenario: api-outage, drills.weekly.schedule: null}}
- rule: T645
  fails: {drills.weekly.scenario: both-active-lost, drills.weekly.level: full}
  passes: {drills.weekly.scenario: both-active-lost, drills.weekly.level: tabletop}
- {rule: T645, fails: {drills.weekly.scenario: sync-lost-then-site-lost}, passes: {drills.weekly.scenario: site-power-loss}}
- {rule: T645, fails: {rules.min_active_sites: 2}, passes: {rules.min_active_sites: 2, drills.weekly.scenario: host-crash}}
- {rule: T646, fails: {services.records.drills.allow: [host]}, passes: {services.records.drills.allow: [site]}}
# A platform service needs no opt-in, but one that it declares is binding.
- {rule: T646, fails: {services.quorum.drills: {allow: []}}, passes: {services.quorum.drills: {allow: [site]}}}
- rule: T646
  fails:
    drills.weekly: {scenario: test-failover, applications: [health-booking], schedule: "Tue 14:00"}
    departments.health.applications.booking.drills.allow: [site]
  passes: {drills.weekly: {scenario: test-failover, schedule: "Tue 14:00"}}
- rule: T646
  fails: {drills.weekly.scenario: test-failover, departments.health.applications: {}}
  passes: {departments.health.applications: {}}
- rule: T647
  fails: {departments.health.applications.portal.drills: null}
  passes: {departments.health.applications.portal.drills: null, departments.health.applications.portal.needs: null}
# A self-managed application with a DNS name depends on the DNS servers.
- {rule: T647, fails: {departments.health.applications.archive.port: 80}, passes: {}}
- {rule: T648, fails: {drills.weekly.schedule: "Sat 04:51"}, passes: {drills.weekly.schedule: "Sat 04:50"}}
- {rule: T648, fails: {drills.weekly.schedule: "Sat 02:00 UTC"}, passes: {drills.weekly.schedule: "Fri 18:00 UTC"}}
- rule: T648
  fails: {drills.weekly.schedule: "Sun 02:00"}
  passes: {drills.weekly: {scenario: switchover-and-back, schedule: "Sun 02:00"}}
- {rule: T649, fails: {drills.weekly.schedule: "*-*-01 02:00"}, passes: {drills.weekly.schedule: "Sat *-*-1..7 02:00"}}
- rule: T651
  fails: {drills.weekly.schedule: "Sat *-10-1..7 02:00", rehearsals.blackouts: [{start: "2027-10-01", until: "2027-10-07"}]}
  passes: {drills.weekly.schedule: "Sat *-10-8..14 02:00", rehearsals.blackouts: [{start: "2027-10-01", until: "2027-10-07"}]}
- {rule: T650, fails: {time_zone: null}, passes: {time_zone: null, rehearsals: {}}}
