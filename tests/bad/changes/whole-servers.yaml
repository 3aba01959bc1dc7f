# Boundary cases of the review of whole-server copies, as changes to tests/topology/estate_town.py with its declared servers.
# `fails` must trigger only this rule, and the near miss `passes` none.
- {rule: T661, fails: {sites.west.city: home}, passes: {}}
- {rule: T662, fails: {sites.east.ceph: null, tiers.standard.rpo: 59m}, passes: {sites.east.ceph: null, tiers.standard.rpo: 1h}}
# Ceph does not help with a root disk outside Cinder.
- {rule: T662, fails: {templates.small.flavor.disk_gb: 38}, passes: {templates.small.flavor.disk_gb: 37}}
- {rule: T663, fails: {departments.health.applications.registry.port: null}, passes: {}}
- rule: T663
  fails: {departments.schools.applications.clinic.port: null, departments.schools.applications.clinic.probe: null, templates.small.openings: [{port: 53, protocol: udp}]}
  passes: {departments.schools.applications.clinic.port: null, departments.schools.applications.clinic.probe: null, templates.small.openings: [{port: 53}]}
- {rule: T664, fails: {sites.west.capacity.vcpus: 4, templates.small.count: 2}, passes: {sites.west.capacity.vcpus: 5, templates.small.count: 2}}
- {rule: T665, fails: {departments.health.quota.servers: 1}, passes: {departments.health.quota.servers: 2}}
- {rule: T665, fails: {departments.schools.quota.vcpus: 4, templates.small.dr_count: 1}, passes: {departments.schools.quota.vcpus: 5, templates.small.dr_count: 1}}
- rule: T666
  fails: {templates.small.volume_gb: 10, departments.schools.applications.clinic.protect: {to: west, consistency: pause, max_pause: 53s}}
  passes: {templates.small.volume_gb: 10, departments.schools.applications.clinic.protect: {to: west, consistency: pause, max_pause: 54s}}
- {rule: T667, fails: {departments.health.applications.registry.protect.keep: 23h}, passes: {departments.health.applications.registry.protect.keep: 1d}}
- rule: T668
  fails: &bucket
    services.files: {kind: object-store, department: schools, placement: {east: 1, west: 1}}
    departments.health.applications.registry.needs: {scans: {bucket: files}}
  passes: {<<: *bucket, departments.health.applications.registry.clients: [extranet]}
