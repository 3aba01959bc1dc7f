# Quanzhou government cloud (泉州市政务云): "same-city dual-active" (同城双活), two cities, three centres (两地三中心).
#
# This file is the whole cloud. `govcloud deploy` builds it, `govcloud validate` reads it back to you with its
# mistakes, `govcloud schema` lets an editor complete it. Read it from top to bottom: places first, then promises,
# then the tenants, then the rules. Addresses are not typed here: they are planned from the zones below, and
# quanzhou.addresses.yaml remembers who got which, so that nobody's address moves when a department comes or goes.
cloud: quanzhou
title: {zh: 泉州市政务云, en: Quanzhou government cloud}
# Schedules of drills and nightly backups are in this zone.
time_zone: Asia/Shanghai

# Sites (中心). `active` sites serve users all the time; a `dr` site (灾备) waits, holding copies.
# `openstack` is the entry in clouds.yaml. Sites that share a name under `power` fail together, so name what is real.
sites:
  # The government's own small centre, in the administrative district of Donghai (东海行政中心).
  donghai:
    role: active
    city: quanzhou
    openstack: donghai
    title: {zh: 东海政务中心, en: Donghai government centre}
    power: [grid-east]
    capacity: {vcpus: 1600, ram_gb: 6400, disk_tb: 160}
  # The EC park at Anxi (安溪 EC 产业园): T4 grade, room for 5,300 racks. The capacity is this cloud's share of it.
  anxi:
    role: active
    city: quanzhou
    openstack: anxi
    title: {zh: 安溪 EC 产业园数据中心, en: Anxi EC park data centre}
    power: [grid-west]
    capacity: {vcpus: 4000, ram_gb: 16000, disk_tb: 800}
  # Remote DR (异地灾备) at Changle in Fuzhou, about 200 km up the coast: another city, another grid.
  changle:
    role: dr
    city: fuzhou
    openstack: changle
    title: {zh: 长乐数据中心, en: Changle data centre}
    power: [grid-fz]
    capacity: {vcpus: 1600, ram_gb: 6400, disk_tb: 400}

# Links (线路). Latency is one way, in milliseconds: a database that commits in both active sites waits for it twice.
# The two government-direct lines (政务直连) differ in carrier and in duct (管道): one excavator must not cut both.
# A line carries only what its two sites say to each other. With `transit: true` (允许转接) on both leased lines, Donghai
# and Anxi would still meet through Changle when both direct lines are cut: every commit then waits ten times as long,
# and citizens' data cross another city. This cloud does not want that, so it leaves transit out (false).
links:
  - {between: [donghai, anxi], kind: government-direct, latency_ms: 1, bandwidth_mbps: 10000, carrier: unicom, duct: d1}
  - {between: [donghai, anxi], kind: government-direct, latency_ms: 2, bandwidth_mbps: 10000, carrier: telecom, duct: d2}
  # Leased lines (专线) to the DR site, from both active sites: if one site is lost, the other still feeds Changle.
  - {between: [donghai, changle], kind: leased, latency_ms: 5, bandwidth_mbps: 2000, carrier: telecom, duct: d3}
  - {between: [anxi, changle], kind: leased, latency_ms: 6, bandwidth_mbps: 2000, carrier: mobile, duct: d4}

# Zones (网络区) are planes that exist inside every site and must not mix. Each cidr is cut into 8 site blocks, each
# site block into subnets of /subnet_prefix, one per department. An `edge` zone holds the floating addresses (浮动 IP).
zones:
  extranet: {cidr: 10.64.0.0/12, title: {zh: 政务外网, en: Government extranet}}
  private: {cidr: 10.128.0.0/12, title: {zh: 业务专网, en: Private networks of single trades}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

# Operators, drills and measurements come from the management network (运维网), and only from there.
management: 10.250.0.0/16

# Tiers (等级) are promises: how long an outage may last (RTO), how much may be lost (RPO), and the level of
# GB/T 20988 that is claimed (声明的灾难恢复等级). A drill measures whether the promise is kept.
# `strict: true` (严格同步) would rather stop writing than go on with a single copy: then nothing is ever lost, but losing
# one site stops writes until a second copy is back. Without it (the default) the database waits for both copies while
# there are two, and goes on alone when one is gone.
# `failover: fast` lets the hosts replace an unreachable primary within seconds, without waiting for its lease to expire.
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 6, failover: fast}
  important: {rto: 30m, rpo: 5m, gbt20988: 5}
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}

# Images are uploaded to every site. `file` is relative to this file.
images:
  debian-12: {file: images/debian-12.yaml, disk_format: raw, min_disk_gb: 10, min_ram_mb: 512}

# Templates (模板) are the shapes applications are made from. `count` is servers at each active site, `dr_count` at each
# DR site; an application may override both. Servers of one application never share a host (anti-affinity 反亲和).
# `source` of an opening: `department` (its own subnets), a zone (that plane), both at all sites, or `any` (everyone).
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
  # Nobody calls a batch job, so it opens nothing.
  batch:
    title: {zh: 批处理与分析, en: Batch processing and analysis}
    flavor: {vcpus: 8, ram_gb: 16, disk_gb: 80}
    zone: extranet

# Services (公共服务) are replicated: `placement` says how many servers at each site. What a kind needs open to work
# (5432 for postgresql, 53 for dns ...) is known and opened to its zone; `openings` adds to that.
services:
  # The citizens' database (人口库). `sync: city` means that a write counts as acknowledged (已确认) when both active
  # sites have it; that is what makes RPO 0 in the city true. Changle follows asynchronously.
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
  # Who leads is decided by majority (多数派), with a third voice outside the city: neither active site can win alone.
  quorum:
    title: {zh: 仲裁服务, en: Quorum}
    kind: etcd
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
  # The entrance (统一入口): DNS answered at all three sites. Clients keep an answer for `ttl`, so keep it short.
  entrance:
    title: {zh: 统一入口, en: Entrance}
    kind: dns
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    ttl: 5s
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 20}
  # What hosts install comes from the cloud's own repository (软件源): they have no way to the internet.
  packages:
    title: {zh: 软件源, en: Package repository}
    kind: repository
    tier: important
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 40}
  # Scanned certificates and case files (证照影像与案卷). S3 with a copy at each site; a write counts once two have it.
  files:
    title: {zh: 影像文件存储, en: Object store for scanned files}
    kind: object-store
    tier: important
    department: data-bureau
    zone: extranet
    placement: {donghai: 1, anxi: 1, changle: 1}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    volume_gb: 1000
  # The certificate application service (电子证照申办): stateless, it keeps citizens in citizen-db and scans in files.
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

# Departments (委办局) are tenants: a project at each of the three sites, with the same name, roles and quota there,
# so that what runs at one site can run at another. Quotas are per site; disk_gb is block storage. A department that
# is removed here is destroyed only when its removal is named; its addresses stay reserved in the ledger.
departments:
  # Shared base of the whole city: owns the replicated services above, hence the larger quota.
  data-bureau:
    title: {zh: 泉州市数据管理局, en: Data Bureau}
    quota: {vcpus: 96, ram_gb: 256, disk_gb: 8192}
    applications:
      catalogue: {template: small-app, tier: important, title: {zh: 政务数据目录, en: Data catalogue}}
      exchange: {template: batch, tier: important, count: 2, title: {zh: 数据共享交换, en: Data exchange}}
  government-services:
    title: {zh: 泉州市行政服务中心管委会, en: Government Service Centre}
    quota: {vcpus: 48, ram_gb: 96, disk_gb: 2048}
    applications:
      portal: {template: web-public, tier: critical, count: 2, dr_count: 1, title: {zh: 一网通办门户, en: One-stop portal}}
      queue: {template: small-app, tier: standard, title: {zh: 大厅叫号, en: Hall queue}}
  government-office:
    title: {zh: 泉州市人民政府办公室, en: Municipal Government Office}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      documents: {template: app-db, tier: important, title: {zh: 公文流转, en: Document flow}}
  development-reform:
    title: {zh: 泉州市发展和改革委员会, en: Development and Reform Commission}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      projects: {template: app-db, tier: important, title: {zh: 投资项目在线审批, en: Investment project approval}}
  education:
    title: {zh: 泉州市教育局, en: Education Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      pupils: {template: app-db, tier: important, title: {zh: 学籍管理, en: Pupil register}}
      enrolment: {template: web-public, tier: standard, title: {zh: 招生报名, en: School enrolment}}
  science-technology:
    title: {zh: 泉州市科学技术局, en: Science and Technology Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      grants: {template: small-app, tier: standard, title: {zh: 科技计划申报, en: Research grants}}
  industry:
    title: {zh: 泉州市工业和信息化局, en: Industry and Information Technology Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      enterprises: {template: small-app, tier: standard, title: {zh: 惠企政策, en: Support for enterprises}}
  ethnic-religious:
    title: {zh: 泉州市民族与宗教事务局, en: Ethnic and Religious Affairs Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      venues: {template: small-app, tier: standard, title: {zh: 宗教场所管理, en: Register of venues}}
  # Works on its own trade network (公安专网 side of the private zone); only appointments face the public.
  public-security:
    title: {zh: 泉州市公安局, en: Public Security Bureau}
    quota: {vcpus: 48, ram_gb: 128, disk_gb: 2048}
    applications:
      household: {template: private-app, tier: critical, dr_count: 1, title: {zh: 户籍业务, en: Household registration}}
      alarms: {template: private-app, tier: important, count: 2, title: {zh: 接处警, en: Alarm handling}}
      appointments: {template: web-public, tier: standard, title: {zh: 办证预约, en: Appointments}}
  civil-affairs:
    title: {zh: 泉州市民政局, en: Civil Affairs Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 1024}
    applications:
      marriage: {template: app-db, tier: important, title: {zh: 婚姻登记, en: Marriage registration}}
  justice:
    title: {zh: 泉州市司法局, en: Justice Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      legal-aid: {template: small-app, tier: standard, title: {zh: 法律援助, en: Legal aid}}
  finance:
    title: {zh: 泉州市财政局, en: Finance Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      treasury: {template: app-db, tier: important, title: {zh: 国库集中支付, en: Treasury payments}}
  human-resources:
    title: {zh: 泉州市人力资源和社会保障局, en: Human Resources and Social Security Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 2048}
    applications:
      social-insurance: {template: app-db, tier: critical, dr_count: 1, title: {zh: 社会保险, en: Social insurance}}
      jobs: {template: web-public, tier: standard, title: {zh: 就业服务, en: Job service}}
  natural-resources:
    title: {zh: 泉州市自然资源和规划局, en: Natural Resources and Planning Bureau}
    quota: {vcpus: 48, ram_gb: 96, disk_gb: 2048}
    applications:
      real-estate: {template: app-db, tier: critical, dr_count: 1, title: {zh: 不动产登记, en: Real estate registration}}
      maps: {template: batch, tier: standard, title: {zh: 地理信息处理, en: Map processing}}
  ecology:
    title: {zh: 泉州市生态环境局, en: Ecology and Environment Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      monitoring: {template: app-db, tier: important, title: {zh: 污染源在线监测, en: Online pollution monitoring}}
  housing:
    title: {zh: 泉州市住房和城乡建设局, en: Housing and Construction Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      contracts: {template: app-db, tier: important, title: {zh: 商品房网签, en: Housing contracts}}
  transport:
    title: {zh: 泉州市交通运输局, en: Transport Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      fleet: {template: small-app, tier: standard, title: {zh: 营运车辆管理, en: Commercial fleet}}
  water:
    title: {zh: 泉州市水利局, en: Water Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      floods: {template: app-db, tier: important, title: {zh: 水情防汛, en: Water levels and floods}}
  agriculture:
    title: {zh: 泉州市农业农村局, en: Agriculture and Rural Affairs Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      subsidies: {template: small-app, tier: standard, title: {zh: 惠农补贴, en: Farm subsidies}}
  commerce:
    title: {zh: 泉州市商务局, en: Commerce Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      trade: {template: small-app, tier: standard, title: {zh: 外贸服务, en: Foreign trade service}}
  culture-tourism:
    title: {zh: 泉州市文化广电和旅游局, en: "Culture, Broadcasting and Tourism Bureau"}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      heritage: {template: web-public, tier: standard, title: {zh: 世界遗产导览, en: World heritage guide}}
  health:
    title: {zh: 泉州市卫生健康委员会, en: Health Commission}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 2048}
    applications:
      records: {template: app-db, tier: important, title: {zh: 居民健康档案, en: Health records}}
      registration: {template: web-public, tier: important, title: {zh: 预约挂号, en: Hospital appointments}}
  veterans:
    title: {zh: 泉州市退役军人事务局, en: Veterans Affairs Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      benefits: {template: small-app, tier: standard, title: {zh: 优抚待遇, en: Benefits}}
  emergency:
    title: {zh: 泉州市应急管理局, en: Emergency Management Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      command: {template: private-app, tier: critical, dr_count: 1, title: {zh: 应急指挥, en: Emergency command}}
  audit:
    title: {zh: 泉州市审计局, en: Audit Office}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      analysis: {template: batch, tier: standard, title: {zh: 大数据审计, en: Audit analysis}}
  state-assets:
    title: {zh: 泉州市人民政府国有资产监督管理委员会, en: State-owned Assets Commission}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      supervision: {template: small-app, tier: standard, title: {zh: 国资监管, en: Asset supervision}}
  market-regulation:
    title: {zh: 泉州市市场监督管理局, en: Market Regulation Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      licences: {template: app-db, tier: important, title: {zh: 企业登记, en: Business licences}}
      complaints: {template: web-public, tier: standard, title: {zh: 消费投诉, en: Consumer complaints}}
  sports:
    title: {zh: 泉州市体育局, en: Sports Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      halls: {template: small-app, tier: standard, title: {zh: 场馆管理, en: Sports halls}}
  statistics:
    title: {zh: 泉州市统计局, en: Statistics Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      surveys: {template: batch, tier: standard, title: {zh: 统计调查处理, en: Survey processing}}
  healthcare-security:
    title: {zh: 泉州市医疗保障局, en: Healthcare Security Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      settlement: {template: app-db, tier: critical, dr_count: 1, title: {zh: 医保结算, en: Insurance settlement}}
  city-management:
    title: {zh: 泉州市城市管理局, en: City Management Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      inspections: {template: small-app, tier: standard, title: {zh: 数字城管, en: City inspections}}
  ocean-fisheries:
    title: {zh: 泉州市海洋与渔业局, en: Ocean and Fisheries Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      vessels: {template: small-app, tier: important, title: {zh: 渔船动态, en: Fishing vessels}}
  forestry:
    title: {zh: 泉州市林业局, en: Forestry Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      fires: {template: small-app, tier: important, title: {zh: 森林防火, en: Forest fire watch}}
  petitions:
    title: {zh: 泉州市信访局, en: Petitions Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      hotline: {template: app-db, tier: important, title: {zh: 12345 热线工单, en: 12345 hotline}}
  grain-reserves:
    title: {zh: 泉州市粮食和物资储备局, en: Grain and Reserves Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      stocks: {template: small-app, tier: standard, title: {zh: 储备粮监管, en: Grain stocks}}
  foreign-affairs:
    title: {zh: 泉州市人民政府外事办公室, en: Foreign Affairs Office}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      visits: {template: small-app, tier: standard, title: {zh: 因公出访审批, en: Official visits}}
  civil-defence:
    title: {zh: 泉州市国防动员办公室, en: National Defence Mobilisation Office}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      shelters: {template: private-app, tier: standard, title: {zh: 人防工程管理, en: Shelters}}
  offices-administration:
    title: {zh: 泉州市机关事务管理局, en: Government Offices Administration}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      assets: {template: small-app, tier: standard, title: {zh: 公物仓, en: Shared assets}}
  housing-fund:
    title: {zh: 泉州市住房公积金中心, en: Housing Provident Fund Centre}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      accounts: {template: app-db, tier: important, title: {zh: 公积金账户, en: Fund accounts}}
  # Bodies under national or provincial lead (垂直管理单位) that use the city's cloud for their local systems.
  tax:
    title: {zh: 国家税务总局泉州市税务局, en: Tax Bureau}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      filing: {template: app-db, tier: critical, dr_count: 1, title: {zh: 电子申报, en: Electronic filing}}
  customs-liaison:
    title: {zh: 泉州海关联络室, en: Customs Liaison Office}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      declarations: {template: private-app, tier: important, title: {zh: 单一窗口报关, en: Single-window declarations}}
  court:
    title: {zh: 泉州市中级人民法院, en: Intermediate People's Court}
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      cases: {template: private-app, tier: important, title: {zh: 案件管理, en: Case management}}
      hearings: {template: web-public, tier: standard, title: {zh: 庭审公开, en: Public hearings}}
  procuratorate:
    title: {zh: 泉州市人民检察院, en: People's Procuratorate}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      cases: {template: private-app, tier: important, title: {zh: 检察业务, en: Case management}}
  meteorology:
    title: {zh: 泉州市气象局, en: Meteorological Bureau}
    quota: {vcpus: 16, ram_gb: 32, disk_gb: 512}
    applications:
      warnings: {template: web-public, tier: important, title: {zh: 气象预警发布, en: Weather warnings}}

# Safety rules (安全规则) that every plan and every step is checked against.
rules:
  # Never take the last active site out of service, whatever is being rehearsed.
  min_active_sites: 1
  # One writable primary (主库) per service; two of them would be two truths.
  max_primaries: 1

# Duties apart (管运用分离): who plans and supervises (管), who builds, operates and secures (运), who states needs
# and uses (用). Each party gets the roles of its duty at every site and no other.
duties:
  supervise:
    digital-office: {title: {zh: 数字泉州建设办公室, en: Digital Quanzhou Office}}
  operate:
    cloud-provider: {title: {zh: 政务云服务商, en: Cloud service provider}}
  use:
    city-departments: {title: {zh: 全市各委办局, en: The city's departments}}

# Drills (演练): what is rehearsed, when and for how long at most. `schedule` is a systemd calendar expression
# (`systemd-analyze calendar "Sat 02:00"` explains it). Table-top drills talk it through, full ones really do it.
# `govcloud drill list` shows the scenarios there are; `govcloud drill schedule` makes timers of what stands here.
drills:
  weekly-site-loss: {scenario: site-network-loss, site: donghai, schedule: "Sat 02:00", window: 2h}
  weekly-site-loss-anxi: {scenario: site-network-loss, site: anxi, schedule: "Sun 02:00", window: 2h}
  monthly-switchover: {scenario: switchover-and-back, service: citizen-db, schedule: "Wed *-*-1..7 01:00", window: 1h}
  monthly-city-cut: {scenario: city-partition, schedule: "Thu *-*-8..14 01:00", window: 1h}
  quarterly-city-loss: {scenario: both-active-lost, schedule: "Fri *-03,06,09,12-15..21 21:00", window: 4h, level: full}
  yearly-table-top: {scenario: both-active-lost, schedule: "*-05-12 09:00", window: 8h, level: tabletop}

# Accepted findings (已接受的检查结果): warnings of `govcloud validate` that somebody answers for, until a day. After it they
# are back, and one that no longer finds anything is told.
accepted:
  - finding: T527
    at: services.files.tier
    reason:
      zh: 申请可在影像暂缺时受理；丢失的扫描件由申请人重新上传。
      en: An application is taken while scans are away; one that is lost is uploaded again by its owner.
    until: "2029-12-31"
