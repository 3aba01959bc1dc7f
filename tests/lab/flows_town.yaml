# Three departments of Ouhai's kind at one site, with self-managed servers only.
cloud: flowtown
sites:
  main: {role: active, city: flowtown, openstack: flowtown-main, capacity: {vcpus: 140, ram_gb: 416, disk_tb: 12}}
zones:
  extranet: {cidr: 10.132.0.0/16}
  edge: {cidr: 10.133.0.0/20, kind: edge}
management: 10.252.0.0/16
tiers:
  standard: {rto: 24h, rpo: 24h, gbt20988: 1}
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}
templates:
  business: {flavor: &small {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet, openings: [{port: 3306}]}
  website: {flavor: *small, zone: extranet, floating: true, openings: [{port: 443, source: any}]}
departments:
  finance:
    quota: &share {vcpus: 4, ram_gb: 12, disk_gb: 200}
    applications:
      payments: {template: business, tier: standard}
  schools:
    quota: *share
    applications:
      fees: {template: business, tier: standard}
      timetable: {template: business, tier: standard}
  tourism:
    quota: *share
    applications:
      website: {template: website, tier: standard}
network_flows:
  school-fees: {source: schools-fees, target: finance-payments, ports: [8000-8010]}
