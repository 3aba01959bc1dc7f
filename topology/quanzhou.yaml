# Quanzhou government cloud (泉州市政务云): same-city active-active (同城双活), two cities, three centres (两地三中心).
#
# This file defines the whole cloud. `govcloud deploy` builds it, `govcloud validate` summarises it and reports errors,
# and `govcloud schema` enables editor completion. It lists sites first, then recovery objectives, tenants and rules.
# IP addresses are not written here: they are allocated from the zones below and recorded in quanzhou.addresses.yaml,
# so that existing addresses do not change when a department is added or removed.
cloud: quanzhou
title: {zh: 泉州市政务云, en: Quanzhou government cloud}
# Time zone of the drill schedules and the nightly backups.
time_zone: Asia/Shanghai

# Sites (中心). `active` sites serve users at all times; a `dr` site (灾备) is on standby and holds replicas.
# `openstack` is the entry in clouds.yaml. Sites with a common `power` name fail together, so list the real supplies.
sites:
  # The government's own small data centre, in the Donghai administrative district (东海行政中心).
  donghai:
    role: active
    city: quanzhou
    openstack: donghai
    title: {zh: 东海政务中心, en: Donghai government centre}
    power: [grid-east]
    capacity: {vcpus: 1600, ram_gb: 6400, disk_tb: 160}
    # Movers (复制代理) copy the disks of whole servers. They use a network, image and flavor that the stacks create.
    movers: &movers {network: quanzhou-private, image: debian-12, flavor: quanzhou-2c-4g-20d}
  # The Anxi EC park (安溪 EC 产业园): a T4 facility with space for 5,300 racks. `capacity` is this cloud's share.
  anxi:
    role: active
    city: quanzhou
    openstack: anxi
    title: {zh: 安溪 EC 产业园数据中心, en: Anxi EC park data centre}
    power: [grid-west]
    capacity: {vcpus: 4000, ram_gb: 16000, disk_tb: 800}
    movers: *movers
  # Remote DR site (异地灾备) at Changle, Fuzhou, about 200 km up the coast, in another city and on another power grid.
  changle:
    role: dr
    city: fuzhou
    openstack: changle
    title: {zh: 长乐数据中心, en: Changle data centre}
    power: [grid-fz]
    capacity: {vcpus: 1600, ram_gb: 6400, disk_tb: 400}
    movers: *movers

# WAN links (线路). Latency is one-way, in milliseconds; a synchronous commit across the active sites takes twice that.
# The two direct government links (政务直连) use different carriers and ducts (管道), so one excavator cannot cut both.
# A link carries only traffic between its own two sites. With `transit: true` (允许转接) on both leased lines, Donghai
# and Anxi could still communicate via Changle if both direct links were cut, but commits would take ten times as long
# and citizens' data would pass through another city. To avoid that, this cloud leaves `transit` unset (false).
links:
  - {between: [donghai, anxi], kind: government-direct, latency_ms: 1, bandwidth_mbps: 10000, carrier: unicom, duct: d1}
  - {between: [donghai, anxi], kind: government-direct, latency_ms: 2, bandwidth_mbps: 10000, carrier: telecom, duct: d2}
  # Leased lines (专线) from both active sites to the DR site: if one is lost, the other still replicates to Changle.
  - {between: [donghai, changle], kind: leased, latency_ms: 5, bandwidth_mbps: 2000, carrier: telecom, duct: d3}
  - {between: [anxi, changle], kind: leased, latency_ms: 6, bandwidth_mbps: 2000, carrier: mobile, duct: d4}

# Zones (网络区) are mutually isolated networks that exist at every site. Each `cidr` is split into 8 site blocks, and
# each block into /subnet_prefix subnets, one per department. An `edge` zone provides the floating IPs (浮动 IP).
zones:
  extranet: {cidr: 10.64.0.0/12, title: {zh: 政务外网, en: Government extranet}}
  private: {cidr: 10.128.0.0/12, exposure: isolated, title: {zh: 业务专网, en: Private networks of single trades}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

# Operator access, drills and measurement probes are allowed only from the management network (运维网).
management: 10.250.0.0/16

# Tiers (等级) set recovery objectives: the maximum outage (RTO), the maximum data loss (RPO), and the claimed
# GB/T 20988 level (声明的灾难恢复等级). Drills measure whether the objectives are met.
# With `rpo: 0s`, a database acknowledges a write only when two sites have it on disk; `strict: true` (严格同步) asks the
# same of a tier with a longer RPO. Otherwise a primary continues alone while its standby is away.
# Hosts replace an unreachable primary within seconds, without waiting for its lease to expire.
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 6, failover: fast, full_backup: daily}
  important: {rto: 30m, rpo: 5m, gbt20988: 5}
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}
  # For servers that are copied whole (整机复制). Each recovery point reads the whole root disk, which takes minutes.
  hourly: {rto: 8h, rpo: 1h, gbt20988: 3}

# Images are uploaded to every site. The `file` path is relative to this file.
images:
  debian-12: {file: images/debian-12.yaml, disk_format: raw, min_disk_gb: 10, min_ram_mb: 512}

# Templates (模板) define an application's servers: `count` per active site and `dr_count` per DR site. An application
# can override both. Servers of one application never share a host (anti-affinity 反亲和). `openings` are ingress rules;
# `source` is `department` (its own subnets) or a zone name (the whole zone), both at all sites, or `any` (everyone).
templates:
  small-app:
    title: {zh: 小型业务系统, en: Small office application}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    zone: extranet
    openings: [{port: 443, source: extranet}]
  web-public:
    title: {zh: 互联网服务, en: Public web service with a floating address}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    zone: extranet
    floating: true
    openings: [{port: 80, source: any}, {port: 443, source: any}]
  # Only `protect` copies volumes. Without it, an application on this template must say in `data` where its records are.
  app-db:
    title: {zh: 带数据库的业务系统, en: Application with a database on a volume}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    zone: extranet
    volume_gb: 200
    openings: [{port: 443, source: extranet}, {port: 5432, source: department}]
  private-app:
    title: {zh: 专网业务系统, en: Application on a private network}
    flavor: {vcpus: 2, ram_gb: 8, disk_gb: 40}
    zone: private
    openings: [{port: 443, source: private}]
  # Batch jobs accept no incoming connections, so this template has no ingress rules.
  batch:
    title: {zh: 批处理与分析, en: Batch processing and analysis}
    flavor: {vcpus: 8, ram_gb: 16, disk_gb: 80}
    zone: extranet

# Services (公共服务) are replicated; `placement` sets the number of servers per site. The ports that each kind needs
# (5432 for postgresql, 53 for dns, etc.) are opened to its zone automatically; `openings` adds more ingress rules.
services:
  # The citizens' database (人口库). A write is acknowledged (已确认) only once both active sites have it. While one of
  # them is away, commits wait for Changle instead, which otherwise replicates asynchronously.
  citizen-db:
    title: {zh: 人口基础数据库, en: Citizens' database}
    kind: postgresql
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    sync: city
    flavor: {vcpus: 8, ram_gb: 32, disk_gb: 80}
    volume_gb: 500
    # The departments' applications have their databases here too. Their own limits must fit within this one.
    connections: 300
    drills: {allow: [test-failover, service, host, partition, site], stop_if_down: 2m}
  # etcd elects the primary by majority (多数派). The third member is in another city, so no site has quorum alone.
  quorum:
    title: {zh: 仲裁服务, en: Quorum}
    kind: etcd
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
  # DNS-based load balancing (统一入口), served from all three sites. Clients cache answers for `ttl`, so keep it short.
  entrance:
    title: {zh: 统一入口, en: Entrance}
    kind: dns
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    ttl: 5s
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 20}
  # Hosts have no internet access, so they install packages from the cloud's own repository (软件源).
  packages:
    title: {zh: 软件源, en: Package repository}
    kind: repository
    tier: important
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 40}
  # Scanned certificates and case files (证照影像与案卷). S3 with one replica per site; a write needs two replicas.
  files:
    title: {zh: 影像文件存储, en: Object store for scanned files}
    kind: object-store
    tier: important
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    volume_gb: 1800
    drills: {allow: [test-failover, service, host, partition, site], stop_if_down: 5m}
  # Certificate application service (电子证照申办). Stateless: records are in `citizen-db` and scans are in `files`.
  certificates:
    title: {zh: 电子证照申办服务, en: Certificate application service}
    kind: app
    tier: critical
    department: government-services
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    openings: [{port: 443, source: any}, {port: 8080, source: extranet}]
    uses: [citizen-db, files]
    drills: {allow: [service, host, partition, site], stop_if_down: 2m}

# Departments (委办局) are tenants. Each has a project with the same name, roles and quota at all three sites, so its
# workloads can run at any site. Quotas are per site; `disk_gb` is block storage. A department deleted from this file
# is destroyed only if you name it explicitly for removal; its addresses stay reserved in the address ledger.
#
# An application's `data` key (数据保护方式) says what keeps its RPO: `needs` if all its records are in the replicated
# services under `needs`, `none` if it keeps no records, or `own-replication` if the department claims to replicate them
# itself. An application without a `probe` is unverified. The applications on private networks keep their records out
# of the extranet's database, so `protect` copies most of their servers whole to Changle, where they start only after
# an approval. `govcloud assess` reports all of these by title.
#
# `drills` is a department's consent (演练许可) to the kinds of drill that may affect its application on production. Every
# application that uses `citizen-db` notices a site loss or a partition; those that need no shared service do not.
departments:
  # Runs the city's shared infrastructure. It owns the replicated services above, so it has a larger quota.
  data-bureau:
    title: {zh: 泉州市数据管理局, en: Data Bureau}
    quota: {vcpus: 96, ram_gb: 256, disk_gb: 8192}
    applications:
      catalogue: {template: small-app, tier: important, title: {zh: 政务数据目录, en: Data catalogue},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
      exchange: {template: batch, tier: important, count: 2, title: {zh: 数据共享交换, en: Data exchange},
        data: none}
  government-services:
    title: {zh: 泉州市行政服务中心管委会, en: Government Service Centre}
    quota: {vcpus: 48, ram_gb: 96, disk_gb: 2048}
    applications:
      portal: {template: web-public, tier: critical, count: 2, dr_count: 1, title: {zh: 一网通办门户, en: One-stop portal},
        data: none}
      queue: {template: small-app, tier: standard, title: {zh: 大厅叫号, en: Hall queue},
        data: none}
  government-office:
    title: {zh: 泉州市人民政府办公室, en: Municipal Government Office}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      documents: {template: app-db, tier: important, title: {zh: 公文流转, en: Document flow},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  development-reform:
    title: {zh: 泉州市发展和改革委员会, en: Development and Reform Commission}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      projects: {template: app-db, tier: important, title: {zh: 投资项目在线审批, en: Investment project approval},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  education:
    title: {zh: 泉州市教育局, en: Education Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      pupils: {template: app-db, tier: important, title: {zh: 学籍管理, en: Pupil register},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
      enrolment: {template: web-public, tier: standard, title: {zh: 招生报名, en: School enrolment},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  science-technology:
    title: {zh: 泉州市科学技术局, en: Science and Technology Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      grants: {template: small-app, tier: standard, title: {zh: 科技计划申报, en: Research grants},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  industry:
    title: {zh: 泉州市工业和信息化局, en: Industry and Information Technology Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      enterprises: {template: small-app, tier: standard, title: {zh: 惠企政策, en: Support for enterprises},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  ethnic-religious:
    title: {zh: 泉州市民族与宗教事务局, en: Ethnic and Religious Affairs Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      venues: {template: small-app, tier: standard, title: {zh: 宗教场所管理, en: Register of venues},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  # Uses its own sector network (公安专网, part of the `private` zone); only the appointment service is public.
  public-security:
    title: {zh: 泉州市公安局, en: Public Security Bureau}
    quota: {vcpus: 48, ram_gb: 128, disk_gb: 2048}
    applications:
      household: {template: private-app, tier: critical, dr_count: 1, title: {zh: 户籍业务, en: Household registration},
        data: own-replication}
      alarms: {template: private-app, tier: hourly, count: 2, title: {zh: 接处警, en: Alarm handling},
        protect: {to: changle}}
      appointments: {template: web-public, tier: standard, title: {zh: 办证预约, en: Appointments},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  civil-affairs:
    title: {zh: 泉州市民政局, en: Civil Affairs Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 1024}
    applications:
      marriage: {template: app-db, tier: important, title: {zh: 婚姻登记, en: Marriage registration},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  justice:
    title: {zh: 泉州市司法局, en: Justice Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      legal-aid: {template: small-app, tier: standard, title: {zh: 法律援助, en: Legal aid},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  finance:
    title: {zh: 泉州市财政局, en: Finance Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      treasury: {template: app-db, tier: important, title: {zh: 国库集中支付, en: Treasury payments},
        data: own-replication}
  human-resources:
    title: {zh: 泉州市人力资源和社会保障局, en: Human Resources and Social Security Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 2048}
    applications:
      social-insurance: {template: app-db, tier: critical, dr_count: 1, title: {zh: 社会保险, en: Social insurance},
        data: needs, needs: {db: {database: citizen-db, connections: 10, size_gb: 20}},
        drills: {allow: [partition, site]}}
      jobs: {template: web-public, tier: standard, title: {zh: 就业服务, en: Job service},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  natural-resources:
    title: {zh: 泉州市自然资源和规划局, en: Natural Resources and Planning Bureau}
    quota: {vcpus: 48, ram_gb: 96, disk_gb: 2048}
    applications:
      real-estate: {template: app-db, tier: critical, dr_count: 1, title: {zh: 不动产登记, en: Real estate registration},
        data: needs, needs: {db: {database: citizen-db, connections: 10, size_gb: 20}},
        drills: {allow: [partition, site]}}
      maps: {template: batch, tier: standard, title: {zh: 地理信息处理, en: Map processing},
        data: none}
  ecology:
    title: {zh: 泉州市生态环境局, en: Ecology and Environment Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      monitoring: {template: app-db, tier: important, title: {zh: 污染源在线监测, en: Online pollution monitoring},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  housing:
    title: {zh: 泉州市住房和城乡建设局, en: Housing and Construction Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      contracts: {template: app-db, tier: important, title: {zh: 商品房网签, en: Housing contracts},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  transport:
    title: {zh: 泉州市交通运输局, en: Transport Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      fleet: {template: small-app, tier: standard, title: {zh: 营运车辆管理, en: Commercial fleet},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  water:
    title: {zh: 泉州市水利局, en: Water Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      floods: {template: app-db, tier: important, title: {zh: 水情防汛, en: Water levels and floods},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  agriculture:
    title: {zh: 泉州市农业农村局, en: Agriculture and Rural Affairs Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      subsidies: {template: small-app, tier: standard, title: {zh: 惠农补贴, en: Farm subsidies},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  commerce:
    title: {zh: 泉州市商务局, en: Commerce Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      trade: {template: small-app, tier: standard, title: {zh: 外贸服务, en: Foreign trade service},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  culture-tourism:
    title: {zh: 泉州市文化广电和旅游局, en: "Culture, Broadcasting and Tourism Bureau"}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      heritage: {template: web-public, tier: standard, title: {zh: 世界遗产导览, en: World heritage guide},
        data: none}
  health:
    title: {zh: 泉州市卫生健康委员会, en: Health Commission}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 2048}
    applications:
      records: {template: app-db, tier: important, title: {zh: 居民健康档案, en: Health records},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
      registration: {template: web-public, tier: important, title: {zh: 预约挂号, en: Hospital appointments},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  veterans:
    title: {zh: 泉州市退役军人事务局, en: Veterans Affairs Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      benefits: {template: small-app, tier: standard, title: {zh: 优抚待遇, en: Benefits},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  emergency:
    title: {zh: 泉州市应急管理局, en: Emergency Management Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      command: {template: private-app, tier: hourly, dr_count: 1, title: {zh: 应急指挥, en: Emergency command},
        protect: {to: changle}}
  audit:
    title: {zh: 泉州市审计局, en: Audit Office}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      analysis: {template: batch, tier: standard, title: {zh: 大数据审计, en: Audit analysis},
        data: none}
  state-assets:
    title: {zh: 泉州市人民政府国有资产监督管理委员会, en: State-owned Assets Commission}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      supervision: {template: small-app, tier: standard, title: {zh: 国资监管, en: Asset supervision},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  market-regulation:
    title: {zh: 泉州市市场监督管理局, en: Market Regulation Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      licences: {template: app-db, tier: important, title: {zh: 企业登记, en: Business licences},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
      complaints: {template: web-public, tier: standard, title: {zh: 消费投诉, en: Consumer complaints},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  sports:
    title: {zh: 泉州市体育局, en: Sports Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      halls: {template: small-app, tier: standard, title: {zh: 场馆管理, en: Sports halls},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  statistics:
    title: {zh: 泉州市统计局, en: Statistics Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      surveys: {template: batch, tier: standard, title: {zh: 统计调查处理, en: Survey processing},
        data: none}
  healthcare-security:
    title: {zh: 泉州市医疗保障局, en: Healthcare Security Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      settlement: {template: app-db, tier: critical, dr_count: 1, title: {zh: 医保结算, en: Insurance settlement},
        data: needs, needs: {db: {database: citizen-db, connections: 10, size_gb: 20}},
        drills: {allow: [partition, site]}}
  city-management:
    title: {zh: 泉州市城市管理局, en: City Management Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      inspections: {template: small-app, tier: standard, title: {zh: 数字城管, en: City inspections},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  ocean-fisheries:
    title: {zh: 泉州市海洋与渔业局, en: Ocean and Fisheries Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      vessels: {template: small-app, tier: important, title: {zh: 渔船动态, en: Fishing vessels},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  forestry:
    title: {zh: 泉州市林业局, en: Forestry Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      fires: {template: small-app, tier: important, title: {zh: 森林防火, en: Forest fire watch},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  petitions:
    title: {zh: 泉州市信访局, en: Petitions Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      # A managed application (托管应用): govcloud installs and runs Debian's Redmine, and drills it through its own API.
      # The entry and the folder apps/hotline come from `govcloud app add --from examples/redmine`.
      hotline:
        template: small-app
        tier: important
        dr_count: 1
        title: {zh: 12345 热线工单, en: 12345 hotline}
        run: everywhere
        port: 3000
        drills: {allow: [test-failover, service, host, partition, site], stop_if_down: 5m}
        needs:
          db: {database: citizen-db}
          attachments: {folder: /var/lib/redmine/default/files, store: files, size_gb: 50}
          session_key: {secret: generated}
          admin_password: {secret: generated}
          probe_key: {secret: generated}
        program:
          # dbconfig-no-thanks keeps Debian from creating a database of its own.
          packages: [redmine, redmine-pgsql, dbconfig-no-thanks, puma]
          files: apps/hotline
          user: www-data
          units: [redmine.service]
          hooks:
            migrate: {command: [/usr/bin/ruby, /etc/redmine/default/migrate.rb]}
          jobs:
            prune-uploads:
              schedule: "03:00"
              command: [/usr/bin/env, -C, /usr/share/redmine, bin/rake, "redmine:attachments:prune"]
        probe:
          ready: /login
          timeout: 10s
          headers: {X-Redmine-API-Key: "{probe_key}"}
          write:
            - post: "/uploads.json?filename={mark}.txt"
              headers: {Content-Type: application/octet-stream}
              body: "{mark}"
              keep: {file: upload.id, token: upload.token}
            - post: /issues.json
              json_body: {issue: {project_id: probe, subject: "{mark}", uploads: [{token: "{token}"}]}}
              keep: {id: issue.id}
          read:
            - {get: "/issues/{id}.json", contains: "{mark}"}
            - {get: "/attachments/download/{file}", contains: "{mark}", counts: file}
          cleanup:
            - get: "/issues.json?project_id=probe&status_id=*&limit=1&subject=~{mark}"
              contains: "{mark}"
              keep: {id: issues.0.id}
            - {delete: "/issues/{id}.json"}
  grain-reserves:
    title: {zh: 泉州市粮食和物资储备局, en: Grain and Reserves Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      stocks: {template: small-app, tier: standard, title: {zh: 储备粮监管, en: Grain stocks},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  foreign-affairs:
    title: {zh: 泉州市人民政府外事办公室, en: Foreign Affairs Office}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      visits: {template: small-app, tier: standard, title: {zh: 因公出访审批, en: Official visits},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  civil-defence:
    title: {zh: 泉州市国防动员办公室, en: National Defence Mobilisation Office}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      shelters: {template: private-app, tier: hourly, title: {zh: 人防工程管理, en: Shelters},
        protect: {to: changle}}
  offices-administration:
    title: {zh: 泉州市机关事务管理局, en: Government Offices Administration}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      assets: {template: small-app, tier: standard, title: {zh: 公物仓, en: Shared assets},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 5}},
        drills: {allow: [partition, site]}}
  housing-fund:
    title: {zh: 泉州市住房公积金中心, en: Housing Provident Fund Centre}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      accounts: {template: app-db, tier: important, title: {zh: 公积金账户, en: Fund accounts},
        data: needs, needs: {db: {database: citizen-db, connections: 5, size_gb: 10}},
        drills: {allow: [partition, site]}}
  # Agencies under national or provincial management (垂直管理单位) that run their local systems on the city's cloud.
  tax:
    title: {zh: 国家税务总局泉州市税务局, en: Tax Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      filing: {template: app-db, tier: critical, dr_count: 1, title: {zh: 电子申报, en: Electronic filing},
        data: needs, needs: {db: {database: citizen-db, connections: 10, size_gb: 20}},
        drills: {allow: [partition, site]}}
  customs-liaison:
    title: {zh: 泉州海关联络室, en: Customs Liaison Office}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      declarations: {template: private-app, tier: hourly, title: {zh: 单一窗口报关, en: Single-window declarations},
        protect: {to: changle}}
  court:
    title: {zh: 泉州市中级人民法院, en: Intermediate People's Court}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      cases: {template: private-app, tier: hourly, title: {zh: 案件管理, en: Case management},
        protect: {to: changle}}
      hearings: {template: web-public, tier: standard, title: {zh: 庭审公开, en: Public hearings},
        data: none}
  procuratorate:
    title: {zh: 泉州市人民检察院, en: People's Procuratorate}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      cases: {template: private-app, tier: hourly, title: {zh: 检察业务, en: Case management},
        protect: {to: changle}}
  meteorology:
    title: {zh: 泉州市气象局, en: Meteorological Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      warnings: {template: web-public, tier: important, title: {zh: 气象预警发布, en: Weather warnings},
        data: none}

# Safety rules (安全规则). Every plan and every step is checked against them.
rules:
  # Never take the last active site out of service, in any drill.
  min_active_sites: 1
  # At most one writable primary (主库) per service, to prevent split-brain.
  max_primaries: 1

# Separation of duties (管运用分离): `supervise` plans and oversees (管), `operate` builds, runs and secures (运), and
# `use` states requirements and uses the cloud (用). At every site, each party gets only the roles for its duty.
duties:
  supervise:
    digital-office: {title: {zh: 数字泉州建设办公室, en: Digital Quanzhou Office}}
  operate:
    cloud-provider: {title: {zh: 政务云服务商, en: Cloud service provider}}
  use:
    city-departments: {title: {zh: 全市各委办局, en: The city's departments}}

# Drills (演练): the scenario, schedule and latest start of each. `schedule` is a systemd calendar expression (check
# it with `systemd-analyze calendar "Sat 02:00"`). Tabletop drills are walkthroughs; full drills execute the scenario.
# `govcloud drill list` lists the available scenarios; `govcloud timers` creates timers from these entries.
drills:
  weekly-site-loss: {scenario: site-network-loss, site: donghai, schedule: "Sat 02:00", window: 2h}
  weekly-site-loss-anxi: {scenario: site-network-loss, site: anxi, schedule: "Sun 02:00", window: 2h}
  monthly-switchover: {scenario: switchover-and-back, service: citizen-db, schedule: "Wed *-*-1..7 01:00", window: 1h}
  monthly-city-cut: {scenario: city-partition, schedule: "Thu *-*-8..14 01:00", window: 1h}
  monthly-test-failover: {scenario: test-failover, applications: [petitions-hotline], schedule: "Wed *-*-8..14 20:00"}
  quarterly-dr-switchover: {scenario: full-failback, schedule: "Fri *-03,06,09,12-15..21 21:00", window: 4h, level: full}
  yearly-table-top: {scenario: both-active-lost, schedule: "*-05-12 09:00", window: 8h, level: tabletop}
  # Losing both active sites at once can lose writes, so this drill is unscheduled and only for the lab (仅限实验环境).
  lab-city-loss: {scenario: both-active-lost, level: full}

# Guard rails for drills on production (生产演练约束); see docs/how-to/production-drills.md. Faults are injected only inside a
# window, and no drill runs during a blackout (禁演期). These are the festivals of 2027 with the usual days around them.
# Replace them each year with the days off that the State Council announces.
rehearsals:
  windows:
    - {schedule: "Sat,Sun 01:00", window: 4h}
    - {schedule: "Thu 01:00", window: 2h}
  blackouts:
    - {start: "2027-01-01", until: "2027-01-03", reason: {zh: 元旦, en: New Year}}
    - {start: "2027-02-05", until: "2027-02-14", reason: {zh: 春节, en: Spring Festival}}
    - {start: "2027-04-03", until: "2027-04-05", reason: {zh: 清明节, en: Qingming Festival}}
    - {start: "2027-05-01", until: "2027-05-05", reason: {zh: 劳动节, en: Labour Day}}
    - {start: "2027-06-09", until: "2027-06-09", reason: {zh: 端午节, en: Dragon Boat Festival}}
    - {start: "2027-09-15", until: "2027-09-15", reason: {zh: 中秋节, en: Mid-Autumn Festival}}
    - {start: "2027-10-01", until: "2027-10-07", reason: {zh: 国庆节, en: National Day}}

# Accepted findings (已接受的检查结果): `govcloud validate` warnings that someone has accepted until a given date.
# After that date the warning is reported again. An entry that no longer matches any finding is also reported.
accepted:
  - finding: T527
    at: services.files.tier
    reason:
      zh: 申请可在影像暂缺时受理；丢失的扫描件由申请人重新上传。
      en: An application is taken while scans are away; one that is lost is uploaded again by its owner.
    until: "2029-12-31"
