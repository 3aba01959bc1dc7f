# Quanzhou's data aggregation and sharing platform (泉州市政务数据汇聚与共享应用平台), which runs on the city's cloud.
#
# It has one centre (一中心) of hosts, storage and databases, five data stores, five platforms, two application groups
# and four user groups. Data is received from the province, reported to it (上报) and returned to the counties (回流).
# Each data store has recovery objectives that match the value of its data.
cloud: quanzhou-data
title: {zh: 泉州市政务数据汇聚与共享应用平台, en: Quanzhou data aggregation and sharing platform}
time_zone: Asia/Shanghai

# Users see a single centre, which consists of the two active sites of the city's cloud and Changle. The platform has
# a share of each site's capacity, with its own entry in clouds.yaml.
sites:
  donghai:
    role: active
    city: quanzhou
    openstack: donghai-data
    title: {zh: 东海政务中心, en: Donghai government centre}
    power: [grid-east]
    capacity: {vcpus: 400, ram_gb: 1200, disk_tb: 40}
  anxi:
    role: active
    city: quanzhou
    openstack: anxi-data
    title: {zh: 安溪 EC 产业园数据中心, en: Anxi EC park data centre}
    power: [grid-west]
    capacity: {vcpus: 400, ram_gb: 1200, disk_tb: 40}
  changle:
    role: dr
    city: fuzhou
    openstack: changle-data
    title: {zh: 长乐数据中心, en: Changle data centre}
    power: [grid-fz]
    capacity: {vcpus: 400, ram_gb: 1200, disk_tb: 40}

links:
  - {between: [donghai, anxi], kind: government-direct, latency_ms: 1, bandwidth_mbps: 10000, carrier: unicom, duct: d1}
  - {between: [donghai, anxi], kind: government-direct, latency_ms: 2, bandwidth_mbps: 10000, carrier: telecom, duct: d2}
  - {between: [donghai, changle], kind: leased, latency_ms: 5, bandwidth_mbps: 2000, carrier: telecom, duct: d3}
  - {between: [anxi, changle], kind: leased, latency_ms: 6, bandwidth_mbps: 2000, carrier: mobile, duct: d4}

# One zone for each of the four user groups (政务、行业、科研、社会); users reach only what has an ingress rule for
# their zone. The address ranges differ from those in quanzhou.yaml because both run in the same buildings.
zones:
  government: {cidr: 10.32.0.0/14, title: {zh: 政务用户区, en: "Government users, and the platform itself"}}
  industry: {cidr: 10.36.0.0/14, title: {zh: 行业用户区, en: Industry users}}
  research: {cidr: 10.40.0.0/14, title: {zh: 科研用户区, en: Research users}}
  public: {cidr: 172.24.0.0/16, kind: edge, title: {zh: 社会用户区, en: The public}}

management: 10.251.0.0/16

# The tiers reflect how hard the data is to recover: data that citizens and offices need immediately, data derived
# from other data stores, and data that can be copied again from its source.
tiers:
  relied-on: {rto: 60s, rpo: 0s, gbt20988: 6, full_backup: daily}
  derived: {rto: 4h, rpo: 15m, gbt20988: 4, full_backup: daily}
  copied: {rto: 24h, rpo: 24h, gbt20988: 2}

images:
  debian-12: {file: images/debian-12.yaml, disk_format: raw, min_disk_gb: 10, min_ram_mb: 512}

templates:
  platform:
    title: {zh: 平台组件, en: Part of the platform}
    flavor: {vcpus: 8, ram_gb: 16, disk_gb: 80}
    dr_count: 1
    zone: government
    openings: [{port: 443, source: government}]
  government-site:
    title: {zh: 面向政务用户, en: For government users}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    dr_count: 1
    zone: government
    openings: [{port: 443, source: government}]
  industry-site:
    title: {zh: 面向行业用户, en: For industry users}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    zone: industry
    openings: [{port: 443, source: industry}]
  research-site:
    title: {zh: 面向科研用户, en: For research users}
    flavor: {vcpus: 4, ram_gb: 16, disk_gb: 40}
    zone: research
    openings: [{port: 443, source: research}]
  public-site:
    title: {zh: 面向社会用户, en: For the public}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    zone: government
    floating: true
    openings: [{port: 80, source: any}, {port: 443, source: any}]

services:
  # The five data stores (五大信息库), in the order in which data flows through them.
  source-aligned:
    title: {zh: 贴源库, en: "Source-aligned store: as it was delivered"}
    kind: postgresql
    tier: copied
    department: aggregation
    zone: government
    placement: {donghai: 1, anxi: 1}
    flavor: {vcpus: 4, ram_gb: 16, disk_gb: 40}
    volume_gb: 2000
  integrated:
    title: {zh: 整合库, en: "Integrated store: cleaned and joined"}
    kind: postgresql
    tier: derived
    department: aggregation
    zone: government
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 4, ram_gb: 16, disk_gb: 40}
    volume_gb: 2000
  basic:
    title: {zh: 基础库, en: "Basic store: population, legal persons, places"}
    kind: postgresql
    tier: relied-on
    department: sharing
    zone: government
    placement: {donghai: 1, anxi: 1, changle: 1}
    sync: city
    flavor: {vcpus: 8, ram_gb: 32, disk_gb: 40}
    volume_gb: 1000
  topic:
    title: {zh: 主题库, en: "Topic store: what one question needs"}
    kind: postgresql
    tier: derived
    department: sharing
    zone: government
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 4, ram_gb: 16, disk_gb: 40}
    volume_gb: 1000
  shared:
    title: {zh: 共享库, en: "Shared store: what others may have"}
    kind: postgresql
    tier: relied-on
    department: sharing
    zone: government
    placement: {donghai: 1, anxi: 1, changle: 1}
    sync: city
    flavor: {vcpus: 8, ram_gb: 32, disk_gb: 40}
    volume_gb: 1000
  # Services that the data stores depend on: etcd, the proxies, backup storage and the package repository.
  quorum:
    title: {zh: 仲裁服务, en: Quorum}
    kind: etcd
    tier: relied-on
    department: aggregation
    zone: government
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
  entrance:
    title: {zh: 数据库代理与域名解析, en: Database proxies and DNS}
    kind: dns
    tier: relied-on
    department: sharing
    zone: government
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
  backups:
    title: {zh: 数据库备份, en: Backups of the stores}
    kind: object-store
    department: aggregation
    zone: government
    placement: {donghai: 1, changle: 1}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    volume_gb: 16000
  packages:
    title: {zh: 软件源, en: Package repository}
    kind: repository
    department: aggregation
    zone: government
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 40}

departments:
  # The five platforms (五大平台), and the applications that exchange data with the province.
  aggregation:
    title: {zh: 数据汇聚, en: Data aggregation}
    quota: {vcpus: 128, ram_gb: 256, disk_gb: 26000}
    applications:
      exchange:
        template: platform
        tier: relied-on
        title: {zh: 数据共享交换平台, en: Exchange platform}
        needs:
          db: {database: shared, name: shared, size_gb: 300}
      processing:
        template: platform
        tier: derived
        title: {zh: 数据处理平台, en: Processing platform}
        needs:
          db: {database: integrated, name: integrated, size_gb: 1000}
      governance:
        template: platform
        tier: derived
        title: {zh: 数据治理平台, en: Governance platform}
        needs:
          db: {database: basic, name: basic, size_gb: 500}
      big-data: {template: platform, tier: derived, count: 3, title: {zh: 大数据支撑平台, en: Big data platform}}
      access-control: {template: platform, tier: relied-on, title: {zh: 数据访问控制平台, en: Access control platform}}
      handed-down:
        template: platform
        tier: copied
        title: {zh: 省级数据下发接收, en: Data handed down by the province}
        needs:
          db: {database: source-aligned, name: source_aligned, size_gb: 1000}
      reports: {template: platform, tier: derived, title: {zh: 数据上报省级, en: Reports to the province}}
  # The two application groups (两大应用体系): one for government users and one for all other users.
  sharing:
    title: {zh: 数据共享与开放, en: Data sharing and opening}
    quota: {vcpus: 128, ram_gb: 256, disk_gb: 8000}
    applications:
      catalogue: {template: government-site, tier: derived, title: {zh: 政务信息共享网站, en: Catalogue for departments}}
      decisions:
        template: government-site
        tier: derived
        title: {zh: 决策分析, en: Analysis for decisions}
        needs:
          db: {database: topic, name: topic, size_gb: 500}
      industry-data: {template: industry-site, tier: copied, title: {zh: 行业数据服务, en: Data for industries}}
      research-data: {template: research-site, tier: copied, title: {zh: 科研数据服务, en: Data for research}}
      open-data: {template: public-site, tier: copied, title: {zh: 公共数据开放网站, en: Open data}}
  # County virtual centres (县级虚拟中心): each receives the data that the city holds about that county.
  licheng:
    title: {zh: 鲤城区虚拟数据中心, en: "Licheng, virtual centre"}
    quota: &county {vcpus: 8, ram_gb: 16, disk_gb: 500}
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: licheng_data, connections: 10, size_gb: 25}
  fengze:
    title: {zh: 丰泽区虚拟数据中心, en: "Fengze, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: fengze_data, connections: 10, size_gb: 25}
  luojiang:
    title: {zh: 洛江区虚拟数据中心, en: "Luojiang, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: luojiang_data, connections: 10, size_gb: 25}
  quangang:
    title: {zh: 泉港区虚拟数据中心, en: "Quangang, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: quangang_data, connections: 10, size_gb: 25}
  shishi:
    title: {zh: 石狮市虚拟数据中心, en: "Shishi, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: shishi_data, connections: 10, size_gb: 25}
  jinjiang:
    title: {zh: 晋江市虚拟数据中心, en: "Jinjiang, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: jinjiang_data, connections: 10, size_gb: 25}
  nanan:
    title: {zh: 南安市虚拟数据中心, en: "Nan'an, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: nanan_data, connections: 10, size_gb: 25}
  huian:
    title: {zh: 惠安县虚拟数据中心, en: "Hui'an, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: huian_data, connections: 10, size_gb: 25}
  anxi-county:
    title: {zh: 安溪县虚拟数据中心, en: "Anxi, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: anxi_data, connections: 10, size_gb: 25}
  yongchun:
    title: {zh: 永春县虚拟数据中心, en: "Yongchun, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: yongchun_data, connections: 10, size_gb: 25}
  dehua:
    title: {zh: 德化县虚拟数据中心, en: "Dehua, virtual centre"}
    quota: *county
    applications:
      returned-data:
        template: government-site
        tier: derived
        title: {zh: 数据回流, en: Data that flows back}
        needs:
          db: {database: shared, name: dehua_data, connections: 10, size_gb: 25}

# The addresses and the table names are examples.
external_systems:
  province:
    title: {zh: 省级数据汇聚共享平台, en: Provincial data platform}
    networks: [10.200.0.0/24]
    postgresql: {hosts: [10.200.0.11, 10.200.0.12], user: quanzhou_flows}

# From the province through the five stores, and from there to the province and to each county.
data_flows:
  handed-down: {source: province/exchange, target: source_aligned, tables: &registers [residents, legal_persons]}
  to-integrated: {source: source_aligned, target: integrated, tables: *registers}
  to-basic: {source: integrated, target: basic, tables: *registers}
  to-topic: {source: basic, target: topic, tables: *registers}
  to-shared: {source: topic, target: shared, tables: *registers}
  reports: {source: shared, target: province/exchange, tables: [quanzhou_reports], max_lag: 1h}
  to-licheng: {source: shared, target: licheng_data, tables: *registers, where: {county: [licheng]}}
  to-fengze: {source: shared, target: fengze_data, tables: *registers, where: {county: [fengze]}}
  to-luojiang: {source: shared, target: luojiang_data, tables: *registers, where: {county: [luojiang]}}
  to-quangang: {source: shared, target: quangang_data, tables: *registers, where: {county: [quangang]}}
  to-shishi: {source: shared, target: shishi_data, tables: *registers, where: {county: [shishi]}}
  to-jinjiang: {source: shared, target: jinjiang_data, tables: *registers, where: {county: [jinjiang]}}
  to-nanan: {source: shared, target: nanan_data, tables: *registers, where: {county: [nanan]}}
  to-huian: {source: shared, target: huian_data, tables: *registers, where: {county: [huian]}}
  to-anxi: {source: shared, target: anxi_data, tables: *registers, where: {county: [anxi]}}
  to-yongchun: {source: shared, target: yongchun_data, tables: *registers, where: {county: [yongchun]}}
  to-dehua: {source: shared, target: dehua_data, tables: *registers, where: {county: [dehua]}}

# There are four user groups. The party under `operate` is responsible for security and operations.
duties:
  supervise:
    digital-office: {title: {zh: 数字泉州建设办公室, en: Digital Quanzhou Office}}
  operate:
    platform-provider: {title: {zh: 平台运营单位, en: Operator of the platform}}
  use:
    government: {title: {zh: 政务用户, en: Government users}}
    industry: {title: {zh: 行业用户, en: Industry users}}
    research: {title: {zh: 科研用户, en: Research users}}
    public: {title: {zh: 社会用户, en: The public}}

drills:
  monthly-switchover: {scenario: switchover-and-back, service: basic, schedule: "Wed *-*-1..7 01:00", window: 1h}
  half-yearly-site-loss: {scenario: site-network-loss, schedule: "Sat *-04,10-8..14 02:00", window: 2h}
