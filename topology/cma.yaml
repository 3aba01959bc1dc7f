# China Meteorological professional service cloud (中国气象专业服务云): sells 60 years of weather data as a service.
#
# More than 20,000 stations, satellites and radars continuously send measurements of over 30 weather elements; no
# received data may be lost. Customers (companies) mostly read: short- to long-range forecasts and historical data.
cloud: cma
title: {zh: 中国气象专业服务云, en: China Meteorological professional service cloud}
time_zone: Asia/Shanghai

# The names of the real data centres are unknown. This example assumes two in one city and one in a distant city.
sites:
  first:
    role: active
    city: home-city
    openstack: first
    title: {zh: 第一数据中心, en: First data centre}
    power: [grid-a]
    capacity: {vcpus: 4000, ram_gb: 16000, disk_tb: 2000}
  second:
    role: active
    city: home-city
    openstack: second
    title: {zh: 第二数据中心, en: Second data centre}
    power: [grid-b]
    capacity: {vcpus: 4000, ram_gb: 16000, disk_tb: 2000}
  remote:
    role: dr
    city: far-city
    openstack: remote
    title: {zh: 异地灾备中心, en: Remote DR centre}
    power: [grid-c]
    capacity: {vcpus: 2000, ram_gb: 8000, disk_tb: 2000}

# The links are sized for high-volume ingest and for rebuilding a full replica of the measurements.
links:
  - {between: [first, second], kind: dark-fibre, latency_ms: 0.5, bandwidth_mbps: 100000, carrier: unicom, duct: d1}
  - {between: [first, second], kind: dark-fibre, latency_ms: 0.7, bandwidth_mbps: 100000, carrier: telecom, duct: d2}
  - {between: [first, remote], kind: leased, latency_ms: 12, bandwidth_mbps: 20000, carrier: telecom, duct: d3}
  - {between: [second, remote], kind: leased, latency_ms: 12, bandwidth_mbps: 20000, carrier: mobile, duct: d4}

# Instruments and customers are in separate network zones. Stations can reach only the ingest servers.
zones:
  observation: {cidr: 10.64.0.0/12, title: {zh: 观测网, en: "Network of stations, satellites and radar"}}
  service: {cidr: 10.128.0.0/12, title: {zh: 专业服务区, en: Professional services}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

tiers:
  observations: {rto: 60s, rpo: 0s, gbt20988: 6, full_backup: daily}
  products: {rto: 30m, rpo: 1h, gbt20988: 4, full_backup: daily}

images:
  debian-12: {file: images/debian-12.yaml, disk_format: raw, min_disk_gb: 10, min_ram_mb: 512}

templates:
  # Ingest servers, which receive the data that the instruments send.
  ingest:
    title: {zh: 观测数据接收, en: Takes in measurements}
    flavor: {vcpus: 8, ram_gb: 16, disk_gb: 100}
    count: 4
    dr_count: 2
    zone: observation
    openings: [{port: 443, source: observation}]
  model:
    title: {zh: 预报计算, en: Computes forecasts}
    flavor: {vcpus: 32, ram_gb: 128, disk_gb: 200}
    count: 8
    dr_count: 4
    zone: service
  interface:
    title: {zh: 面向企业的数据接口, en: Interface for companies}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    count: 6
    dr_count: 2
    zone: service
    floating: true
    openings: [{port: 443, source: any}]

services:
  # Time series (时序数据) by station, element and time. A write is acknowledged once both active sites have it.
  elements:
    title: {zh: 气象要素时序数据库, en: Measurements of 30 elements}
    kind: postgresql
    tier: observations
    department: observations
    zone: service
    placement: {first: 1, second: 1, remote: 1}
    sync: city
    flavor: {vcpus: 32, ram_gb: 256, disk_gb: 100}
    volume_gb: 20000
  quorum:
    title: {zh: 仲裁服务, en: Quorum}
    kind: etcd
    tier: observations
    department: observations
    zone: service
    placement: {first: 1, second: 1, remote: 1}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
  entrance:
    title: {zh: 数据库代理与域名解析, en: Database proxies and DNS}
    kind: dns
    tier: observations
    department: observations
    zone: service
    placement: {first: 1, second: 1, remote: 1}
    ttl: 5s
    flavor: {vcpus: 4, ram_gb: 4, disk_gb: 20}
  # Archive (历史资料) of 60 years of images, charts and files, replicated across three sites.
  history:
    title: {zh: 60 年历史资料, en: 60 years of history}
    kind: object-store
    tier: products
    department: observations
    zone: service
    placement: {first: 3, second: 3, remote: 3}
    flavor: {vcpus: 8, ram_gb: 32, disk_gb: 100}
    volume_gb: 100000
  packages:
    title: {zh: 软件源, en: Package repository}
    kind: repository
    department: observations
    zone: service
    placement: {first: 1, second: 1, remote: 1}
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 40}

departments:
  observations:
    title: {zh: 观测资料, en: Observations}
    quota: {vcpus: 256, ram_gb: 1024, disk_gb: 400000, servers: 40}
    applications:
      stations:
        template: ingest
        tier: observations
        count: 8
        title: {zh: 地面观测站, en: "Over 20,000 stations"}
        needs:
          db: {database: elements, connections: 64, size_gb: 10000}
      satellites: {template: ingest, tier: observations, title: {zh: 气象卫星, en: Satellites}}
      radar: {template: ingest, tier: observations, title: {zh: 天气雷达, en: Radar}}
  forecasts:
    title: {zh: 预报, en: Forecasts}
    quota: {vcpus: 1024, ram_gb: 4096, disk_gb: 1000, servers: 30}
    applications:
      short-term: {template: model, tier: products, title: {zh: 短期预报, en: Short-term}}
      medium-term: {template: model, tier: products, title: {zh: 中期预报, en: Medium-term}}
      long-term: {template: model, tier: products, count: 4, title: {zh: 长期预报, en: Long-term}}
  professional-services:
    title: {zh: 专业气象服务, en: Services to companies}
    quota: {vcpus: 128, ram_gb: 256, disk_gb: 1000, servers: 30, floating_addresses: 20}
    applications:
      data: {template: interface, tier: products, title: {zh: 数据接口, en: Data}}
      warnings: {template: interface, tier: products, title: {zh: 气象预警, en: Warnings}}

duties:
  supervise:
    meteorological-administration: {title: {zh: 中国气象局, en: China Meteorological Administration}}
  operate:
    cloud-provider: {title: {zh: 云服务商, en: Cloud service provider}}
  use:
    companies: {title: {zh: 使用气象服务的企业, en: Companies that use weather services}}

# GB/T 20988 level 6 requires drills: the loss of each active site in turn, and a tabletop drill for the loss of both.
drills:
  monthly-site-loss: {scenario: site-network-loss, site: first, schedule: "Sat *-*-1..7 02:00", window: 2h}
  monthly-site-loss-second: {scenario: site-network-loss, site: second, schedule: "Sat *-*-15..21 02:00", window: 2h}
  yearly-table-top: {scenario: both-active-lost, schedule: "*-05-12 09:00", window: 8h, level: tabletop}
