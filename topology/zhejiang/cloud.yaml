# Zhejiang government service network (浙江政务服务网): one portal for more than 40 provincial departments, 11 cities
# and 90 counties, with 3,300 offices that offer 24,000 services.
#
# A topology can be a directory, whose files are merged. This file defines the shared resources; departments/ defines
# the offices, with one file for the province and one for each city and its counties.
cloud: zhejiang
title: {zh: 浙江政务服务网, en: Zhejiang government service network}
time_zone: Asia/Shanghai

# This was the first provincial portal without its own data centre. It runs at a cloud provider; the sites are assumed.
# They already have an external network and boot images, so govcloud does not create or upload those.
sites:
  first:
    role: active
    city: hangzhou
    openstack: first
    title: {zh: 服务商第一数据中心, en: The provider's first data centre}
    power: [grid-a]
    capacity: {vcpus: 8000, ram_gb: 24000, disk_tb: 400}
    external: {edge: {network: internet}}
    images: {debian-12: Debian 12}
  second:
    role: active
    city: hangzhou
    openstack: second
    title: {zh: 服务商第二数据中心, en: The provider's second data centre}
    power: [grid-b]
    capacity: {vcpus: 8000, ram_gb: 24000, disk_tb: 400}
    external: {edge: {network: internet}}
    images: {debian-12: Debian 12}
  remote:
    role: dr
    city: another-city
    openstack: remote
    title: {zh: 服务商异地数据中心, en: The provider's data centre in another city}
    power: [grid-c]
    capacity: {vcpus: 2000, ram_gb: 8000, disk_tb: 400}
    external: {edge: {network: internet}}
    images: {debian-12: Debian 12}

links:
  - {between: [first, second], kind: dark-fibre, latency_ms: 0.5, bandwidth_mbps: 40000, carrier: telecom, duct: d1}
  - {between: [first, second], kind: dark-fibre, latency_ms: 0.8, bandwidth_mbps: 40000, carrier: unicom, duct: d2}
  - {between: [first, remote], kind: leased, latency_ms: 4, bandwidth_mbps: 10000, carrier: telecom, duct: d3}
  - {between: [second, remote], kind: leased, latency_ms: 4, bandwidth_mbps: 10000, carrier: mobile, duct: d4}

# Each office gets one subnet per site. A /11 is large enough for 4,095 subnets of 64 addresses each.
zones:
  extranet: {cidr: 10.64.0.0/11, title: {zh: 政务外网, en: "Government extranet of province, cities and counties"}}
  edge: {kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

# No data that the portal has accepted may be lost. The offices' servers hold no data and can be re-created.
tiers:
  accepted: {rto: 60s, rpo: 0s, gbt20988: 6, full_backup: daily}
  office: {rto: 4h, rpo: 24h, gbt20988: 2}

images:
  debian-12: {min_disk_gb: 10, min_ram_mb: 512}

templates:
  # Connects an office's own system to the portal, passing services, notices and cases in both directions.
  front-end:
    title: {zh: 数据交换前置机, en: Front end of an office}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    zone: extranet
    openings: [{port: 443, source: extranet}]
  public-site:
    title: {zh: 公众服务, en: Public service}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    count: 4
    dr_count: 2
    zone: extranet
    floating: true
    openings: [{port: 80, source: any}, {port: 443, source: any}]

services:
  # Citizens' submissions and payments. A write is acknowledged once both active sites have it.
  cases:
    title: {zh: 办件数据库, en: Cases}
    kind: postgresql
    tier: accepted
    department: province-government-services
    zone: extranet
    placement: {first: 1, second: 1, remote: 1}
    sync: city
    flavor: {vcpus: 32, ram_gb: 128, disk_gb: 80}
    volume_gb: 4000
  payments:
    title: {zh: 统一支付数据库, en: Payments}
    kind: postgresql
    tier: accepted
    department: province-finance
    zone: extranet
    placement: {first: 1, second: 1, remote: 1}
    sync: city
    flavor: {vcpus: 16, ram_gb: 64, disk_gb: 80}
    volume_gb: 1000
  quorum:
    title: {zh: 仲裁服务, en: Quorum}
    kind: etcd
    tier: accepted
    department: province-government-services
    zone: extranet
    placement: {first: 1, second: 1, remote: 1}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
  # Both active sites serve the portal at the same time; DNS stops directing clients to a site that has failed.
  portal:
    title: {zh: 政务服务门户, en: Portal}
    kind: app
    tier: accepted
    department: province-government-services
    zone: extranet
    placement: {first: 2, second: 2, remote: 1}
    flavor: {vcpus: 8, ram_gb: 16, disk_gb: 40}
    openings: [{port: 443, source: any}, {port: 8080, source: extranet}]
    uses: [cases]
  entrance:
    title: {zh: 统一入口, en: Entrance}
    kind: dns
    tier: accepted
    department: province-government-services
    zone: extranet
    placement: {first: 1, second: 1, remote: 1}
    ttl: 5s
    flavor: {vcpus: 4, ram_gb: 4, disk_gb: 20}
  packages:
    title: {zh: 软件源, en: Package repository}
    kind: repository
    department: province-government-services
    zone: extranet
    placement: {first: 1, second: 1, remote: 1}
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 40}
  backups:
    title: {zh: 数据库备份, en: Backups of the databases}
    kind: object-store
    department: province-government-services
    zone: extranet
    placement: {first: 1, remote: 1}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    volume_gb: 14000

duties:
  supervise:
    provincial-office: {title: {zh: 省政府办公厅, en: General office of the province}}
  operate:
    cloud-provider: {title: {zh: 云服务商, en: Cloud service provider}}
  use:
    offices: {title: {zh: 省市县各部门, en: "Offices of province, cities and counties"}}

drills:
  monthly-site-loss: {scenario: site-network-loss, site: first, schedule: "Sat *-*-1..7 02:00", window: 2h}
  monthly-site-loss-second: {scenario: site-network-loss, site: second, schedule: "Sat *-*-15..21 02:00", window: 2h}
