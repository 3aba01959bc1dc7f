# One site with seven owners. The prices are high, so that a few minutes cost far more than a rounded cent.
cloud: metered
time_zone: Asia/Shanghai
sites:
  base: {role: active, city: metered, openstack: metered-base, capacity: {vcpus: 128, ram_gb: 8192, disk_tb: 2}}
zones:
  core: {cidr: 10.120.0.0/16}
  edge: {cidr: 10.121.0.0/20, kind: edge}
management: 10.122.0.0/16
tiers:
  office: {rto: 24h, rpo: 24h, gbt20988: 1}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
templates:
  small: {flavor: {vcpus: 1, ram_gb: 2, disk_gb: 10}, zone: core}
  large: {flavor: {vcpus: 4, ram_gb: 8, disk_gb: 10}, zone: core, volume_gb: 2, floating: true}
services:
  packages: {kind: repository, department: government, placement: {base: 1}, flavor: {vcpus: 2, ram_gb: 1, disk_gb: 10}}
  entrance: {kind: dns, department: government, placement: {base: 1}, flavor: {vcpus: 2, ram_gb: 1, disk_gb: 10}}
  # A lab host reports the machine's memory, which counts as a measurement only if the flavor is at least as large.
  files: {kind: object-store, department: government, placement: {base: 1}, flavor: {vcpus: 1, ram_gb: 256, disk_gb: 10}}
billing:
  prices:
    - {since: "2020-01-01", vcpu_hour: 360, ram_gb_hour: 36, volume_gb_month: 90000, address_month: 90000, object_gb_month: 90000000}
owners:
  government-cloud: {budget: 200000000, baseline: 400000000}
  transport-cloud: &usual {budget: 4000000, baseline: 7568640}
  logistics-cloud: *usual
  tourism-cloud: *usual
  industry-cloud: *usual
  commerce-cloud: {budget: 20000000, baseline: 40000000}
  food-cloud: *usual
departments:
  government: {owner: government-cloud, quota: {vcpus: 16, ram_gb: 600, disk_gb: 100}}
  transport:
    owner: transport-cloud
    quota: &quota {vcpus: 24, ram_gb: 64, disk_gb: 100}
    applications: &desk {desk: {template: small, tier: office}}
  logistics: {owner: logistics-cloud, quota: *quota, applications: *desk}
  tourism: {owner: tourism-cloud, quota: *quota, applications: *desk}
  industry: {owner: industry-cloud, quota: *quota, applications: *desk}
  commerce: {owner: commerce-cloud, quota: *quota, applications: {desk: {template: large, tier: office}}}
  food:
    owner: food-cloud
    quota: *quota
    applications: {desk: {template: small, tier: office, needs: {scans: {bucket: files}}}}
