# Zhoushan government cloud (舟山市政务云): 52 departments migrated over 300 systems here and closed 28 server rooms.
#
# One platform hosts the government extranet and the private networks of the same security level, as two isolated zones
# on shared hardware. Departments migrate in stages; those listed below have migrated and closed their server rooms.
# The four basic databases (四大基础数据库) serve everyone and are run by the departments responsible for their data.
cloud: zhoushan
title: {zh: 舟山市政务云, en: Zhoushan government cloud}
time_zone: Asia/Shanghai

# The real platform has one known site. Backups must survive its loss, so a small site in another city is assumed.
sites:
  base:
    role: active
    city: zhoushan
    openstack: base
    title: {zh: 政务云基础平台, en: The common base}
    capacity: {vcpus: 1600, ram_gb: 6400, disk_tb: 200}
    # Movers copy the disks of whole servers. They use a network, image and flavor that this cloud's stacks create.
    movers: &movers {network: zhoushan-extranet, image: debian-12, flavor: zhoushan-2c-4g-20d}
  backup:
    role: dr
    city: another-city
    openstack: backup
    title: {zh: 异地备份中心, en: Backups in another city}
    capacity: {vcpus: 64, ram_gb: 256, disk_tb: 50}
    movers: *movers

links:
  - {between: [base, backup], kind: leased, latency_ms: 3, bandwidth_mbps: 1000, carrier: telecom}

zones:
  extranet: {cidr: 10.64.0.0/12, title: {zh: 政务外网, en: Government extranet}}
  private: {cidr: 10.128.0.0/12, exposure: isolated, title: {zh: 同等级业务专网, en: Private networks of the same grade}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

# GB/T 20988 level 2: if the main site is lost, its data survives off-site, but replacement servers must be obtained.
tiers:
  basic: {rto: 24h, rpo: 1h, gbt20988: 2}
  office: {rto: 24h, rpo: 24h, gbt20988: 2}

images:
  debian-12: {file: images/debian-12.yaml, disk_format: raw, min_disk_gb: 10, min_ram_mb: 512}

templates:
  website:
    title: {zh: 部门网站, en: Website}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    count: 2
    zone: extranet
    floating: true
    openings: [{port: 80, source: any}, {port: 443, source: any}]
  office:
    title: {zh: 政务外网应用, en: Application on the extranet}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    zone: extranet
    openings: [{port: 443, source: extranet}]
  register:
    title: {zh: 带数据的政务外网应用, en: Application on the extranet with data of its own}
    flavor: {vcpus: 2, ram_gb: 8, disk_gb: 40}
    zone: extranet
    volume_gb: 200
    openings: [{port: 443, source: extranet}]
  trade:
    title: {zh: 业务专网应用, en: Application on a private network}
    flavor: {vcpus: 2, ram_gb: 8, disk_gb: 40}
    zone: private
    volume_gb: 200
    openings: [{port: 443, source: private}]

# Each database has two servers on different hosts; the standby takes over if the primary fails. Each department's
# subnet reserves eight addresses for the servers of the services that it owns.
services:
  population:
    title: {zh: 人口基础数据库, en: Population}
    kind: postgresql
    tier: basic
    department: public-security
    zone: extranet
    placement: {base: 2}
    flavor: {vcpus: 8, ram_gb: 32, disk_gb: 40}
    volume_gb: 500
  legal-persons:
    title: {zh: 法人基础数据库, en: Legal persons}
    kind: postgresql
    tier: basic
    department: market-regulation
    zone: extranet
    placement: {base: 2}
    flavor: {vcpus: 4, ram_gb: 16, disk_gb: 40}
    volume_gb: 500
  economy:
    title: {zh: 宏观经济数据库, en: Economy}
    kind: postgresql
    tier: basic
    department: statistics
    zone: extranet
    placement: {base: 2}
    flavor: {vcpus: 4, ram_gb: 16, disk_gb: 40}
    volume_gb: 500
  geography:
    title: {zh: 地理空间数据库, en: Geography}
    kind: postgresql
    tier: basic
    department: land
    zone: extranet
    placement: {base: 2}
    flavor: {vcpus: 8, ram_gb: 32, disk_gb: 40}
    volume_gb: 2000
  health-db:
    title: {zh: 卫生业务数据库, en: Databases of the Health Bureau}
    kind: postgresql
    tier: office
    department: health
    zone: extranet
    placement: {base: 2}
    flavor: {vcpus: 2, ram_gb: 8, disk_gb: 40}
    volume_gb: 100
  entrance:
    title: {zh: 数据库代理与域名解析, en: Database proxies and DNS}
    kind: dns
    department: economy-it
    zone: extranet
    placement: {base: 2, backup: 1}
  quorum:
    title: {zh: 仲裁服务, en: Quorum}
    kind: etcd
    tier: basic
    department: economy-it
    zone: extranet
    placement: {base: 3}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
  packages:
    title: {zh: 软件源, en: Package repository}
    kind: repository
    department: economy-it
    zone: extranet
    placement: {base: 1, backup: 1}
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 40}
  backups:
    title: {zh: 数据库备份, en: Backups of the databases}
    kind: object-store
    department: economy-it
    zone: extranet
    placement: {backup: 1}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    volume_gb: 10000

# Each department submits its requirements yearly. The approved amount becomes its quota, which it uses on demand.
departments:
  government-office:
    title: {zh: 市政府办公室, en: Government Office}
    quota: &usual {vcpus: 24, ram_gb: 64, disk_gb: 1024}
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      documents: {template: trade, tier: office, title: {zh: 公文流转, en: Document flow}}
      meetings: {template: trade, tier: office, title: {zh: 会议管理, en: Meetings}}
  development-reform:
    title: {zh: 市发展和改革委员会, en: Development and Reform Commission}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      projects: {template: trade, tier: office, title: {zh: 投资项目审批, en: Investment projects}}
      prices: {template: register, tier: office, title: {zh: 价格监测, en: Price monitoring}}
  economy-it:
    title: {zh: 市经济和信息化委员会, en: Economy and Information Technology Commission}
    quota: {vcpus: 48, ram_gb: 128, disk_gb: 12288}
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      enterprises: {template: trade, tier: office, title: {zh: 企业运行监测, en: Enterprise figures}}
      energy: {template: register, tier: office, title: {zh: 节能监察, en: Energy saving}}
  education:
    title: {zh: 市教育局, en: Education Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      pupils: {template: trade, tier: office, title: {zh: 学籍管理, en: Pupil register}}
      enrolment: {template: trade, tier: office, title: {zh: 招生报名, en: School enrolment}}
  science-technology:
    title: {zh: 市科学技术局, en: Science and Technology Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      grants: {template: trade, tier: office, title: {zh: 科技计划申报, en: Research grants}}
      results: {template: register, tier: office, title: {zh: 科技成果登记, en: Register of results}}
  ethnic-religious:
    title: {zh: 市民族宗教事务局, en: Ethnic and Religious Affairs Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      venues: {template: trade, tier: office, title: {zh: 宗教场所管理, en: Register of venues}}
      scholarships: {template: register, tier: office, title: {zh: 少数民族助学, en: Scholarships}}
  public-security:
    title: {zh: 市公安局, en: Public Security Bureau}
    quota: &large {vcpus: 48, ram_gb: 128, disk_gb: 6144}
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      household: {template: trade, tier: office, title: {zh: 户籍业务, en: Household registration}}
      traffic: {template: trade, tier: office, title: {zh: 交通违法处理, en: Traffic offences}}
  supervision:
    title: {zh: 市监察局, en: Supervision Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      reports: {template: trade, tier: office, title: {zh: 举报受理, en: Reports of misconduct}}
      efficiency: {template: register, tier: office, title: {zh: 效能监察, en: Efficiency of offices}}
  civil-affairs:
    title: {zh: 市民政局, en: Civil Affairs Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      marriage: {template: trade, tier: office, title: {zh: 婚姻登记, en: Marriage registration}}
      relief: {template: register, tier: office, title: {zh: 社会救助, en: Social relief}}
  justice:
    title: {zh: 市司法局, en: Justice Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      legal-aid: {template: trade, tier: office, title: {zh: 法律援助, en: Legal aid}}
      notaries: {template: trade, tier: office, title: {zh: 公证业务, en: Notaries}}
  finance:
    title: {zh: 市财政局, en: Finance Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      treasury: {template: trade, tier: office, title: {zh: 国库集中支付, en: Treasury payments}}
      budget: {template: register, tier: office, title: {zh: 预算编制, en: Budget}}
  human-resources:
    title: {zh: 市人力资源和社会保障局, en: Human Resources and Social Security Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      social-insurance: {template: trade, tier: office, title: {zh: 社会保险, en: Social insurance}}
      jobs: {template: register, tier: office, title: {zh: 就业服务, en: Job service}}
  land:
    title: {zh: 市国土资源局, en: Land and Resources Bureau}
    quota: *large
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      real-estate: {template: trade, tier: office, title: {zh: 不动产登记, en: Real estate registration}}
      cadastre: {template: trade, tier: office, title: {zh: 地籍管理, en: Cadastre}}
  planning:
    title: {zh: 市规划局, en: Planning Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      permits: {template: trade, tier: office, title: {zh: 规划许可, en: Planning permits}}
      maps: {template: register, tier: office, title: {zh: 地理信息, en: Maps}}
  housing:
    title: {zh: 市住房和城乡建设局, en: Housing and Construction Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      contracts: {template: trade, tier: office, title: {zh: 商品房网签, en: Housing contracts}}
      sites: {template: register, tier: office, title: {zh: 工地监管, en: Building sites}}
  environment:
    title: {zh: 市环境保护局, en: Environmental Protection Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      monitoring: {template: trade, tier: office, title: {zh: 污染源在线监测, en: Online pollution monitoring}}
      permits: {template: trade, tier: office, title: {zh: 排污许可, en: Discharge permits}}
  transport:
    title: {zh: 市交通运输局, en: Transport Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      fleet: {template: trade, tier: office, title: {zh: 营运车辆管理, en: Commercial fleet}}
      roads: {template: register, tier: office, title: {zh: 公路养护, en: Road maintenance}}
  water:
    title: {zh: 市水利局, en: Water Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      floods: {template: trade, tier: office, title: {zh: 水情防汛, en: Water levels and floods}}
      abstraction: {template: register, tier: office, title: {zh: 取水许可, en: Abstraction permits}}
  agriculture:
    title: {zh: 市农业局, en: Agriculture Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      subsidies: {template: trade, tier: office, title: {zh: 惠农补贴, en: Farm subsidies}}
      products: {template: trade, tier: office, title: {zh: 农产品追溯, en: Origin of farm products}}
  forestry:
    title: {zh: 市林业局, en: Forestry Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      fires: {template: trade, tier: office, title: {zh: 森林防火, en: Forest fire watch}}
      felling: {template: register, tier: office, title: {zh: 采伐许可, en: Felling permits}}
  commerce:
    title: {zh: 市商务局, en: Commerce Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      trade: {template: trade, tier: office, title: {zh: 外贸服务, en: Foreign trade service}}
      markets: {template: register, tier: office, title: {zh: 市场运行监测, en: Market figures}}
  culture:
    title: {zh: 市文化局, en: Culture Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      library: {template: trade, tier: office, title: {zh: 公共图书馆, en: Public library}}
      heritage: {template: trade, tier: office, title: {zh: 文物管理, en: Heritage register}}
  health:
    title: {zh: 市卫生局, en: Health Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office, needs: {db: {database: health-db, size_gb: 25}}}
      duty: {template: office, tier: office}
      records: {template: trade, tier: office, title: {zh: 居民健康档案, en: Health records}}
      appointments: {template: register, tier: office, title: {zh: 预约挂号, en: Hospital appointments}, needs: {db: {database: health-db, size_gb: 25}}}
  audit:
    title: {zh: 市审计局, en: Audit Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      analysis: {template: trade, tier: office, title: {zh: 审计数据分析, en: Audit analysis}}
      findings: {template: register, tier: office, title: {zh: 整改跟踪, en: Follow-up of findings}}
  state-assets:
    title: {zh: 市国有资产监督管理委员会, en: State-owned Assets Commission}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      supervision: {template: trade, tier: office, title: {zh: 国资监管, en: Asset supervision}}
      property: {template: trade, tier: office, title: {zh: 产权登记, en: Property rights}}
  statistics:
    title: {zh: 市统计局, en: Statistics Bureau}
    quota: *large
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      surveys: {template: trade, tier: office, title: {zh: 统计调查处理, en: Survey processing}}
      yearbook: {template: register, tier: office, title: {zh: 统计年鉴, en: Yearbook}}
  market-regulation:
    title: {zh: 市市场监督管理局, en: Market Regulation Bureau}
    quota: *large
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      licences: {template: trade, tier: office, title: {zh: 企业登记, en: Business licences}}
      complaints: {template: register, tier: office, title: {zh: 消费投诉, en: Consumer complaints}}
  quality:
    title: {zh: 市质量技术监督局, en: Quality Supervision Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      equipment: {template: trade, tier: office, title: {zh: 特种设备管理, en: Special equipment}}
      standards: {template: trade, tier: office, title: {zh: 标准信息, en: Standards}}
  food-drugs:
    title: {zh: 市食品药品监督管理局, en: Food and Drug Administration}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      inspections: {template: trade, tier: office, title: {zh: 食品安全检查, en: Food inspections}}
      pharmacies: {template: register, tier: office, title: {zh: 药店监管, en: Pharmacies}}
  work-safety:
    title: {zh: 市安全生产监督管理局, en: Work Safety Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      hazards: {template: trade, tier: office, title: {zh: 隐患排查, en: Hazards}}
      chemicals: {template: register, tier: office, title: {zh: 危化品管理, en: Dangerous goods}}
  tourism:
    title: {zh: 市旅游局, en: Tourism Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      guide: {template: trade, tier: office, title: {zh: 旅游信息服务, en: Travel information}}
      agencies: {template: trade, tier: office, title: {zh: 旅行社管理, en: Travel agencies}}
  grain:
    title: {zh: 市粮食局, en: Grain Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      stocks: {template: trade, tier: office, title: {zh: 储备粮监管, en: Grain stocks}}
      purchases: {template: register, tier: office, title: {zh: 粮食收购, en: Grain purchases}}
  city-management:
    title: {zh: 市城市管理局, en: City Management Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      cases: {template: trade, tier: office, title: {zh: 数字城管, en: City inspections}}
      licences: {template: register, tier: office, title: {zh: 市容许可, en: Street permits}}
  civil-defence:
    title: {zh: 市人民防空办公室, en: Civil Defence Office}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      shelters: {template: trade, tier: office, title: {zh: 人防工程管理, en: Shelters}}
      sirens: {template: trade, tier: office, title: {zh: 警报管理, en: Sirens}}
  petitions:
    title: {zh: 市信访局, en: Petitions Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      letters: {template: trade, tier: office, title: {zh: 网上信访, en: Online petitions}}
      hotline: {template: register, tier: office, title: {zh: 热线工单, en: Hotline}}
  archives:
    title: {zh: 市档案局, en: Archives Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      holdings: {template: trade, tier: office, title: {zh: 馆藏档案, en: Holdings}}
      reading-room: {template: register, tier: office, title: {zh: 档案查阅, en: Reading room}}
  sports:
    title: {zh: 市体育局, en: Sports Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      halls: {template: trade, tier: office, title: {zh: 场馆管理, en: Sports halls}}
      events: {template: trade, tier: office, title: {zh: 赛事报名, en: Events}}
  foreign-affairs:
    title: {zh: 市外事办公室, en: Foreign Affairs Office}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      visits: {template: trade, tier: office, title: {zh: 因公出访审批, en: Official visits}}
      guests: {template: register, tier: office, title: {zh: 外宾接待, en: Foreign guests}}
  legislative-affairs:
    title: {zh: 市法制办公室, en: Legislative Affairs Office}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      rules: {template: trade, tier: office, title: {zh: 规范性文件, en: Local rules}}
      reviews: {template: register, tier: office, title: {zh: 行政复议, en: Administrative review}}
  government-services:
    title: {zh: 市行政服务中心, en: Government Service Centre}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      hall: {template: trade, tier: office, title: {zh: 办事大厅, en: Service hall}}
      queue: {template: trade, tier: office, title: {zh: 大厅叫号, en: Hall queue}}
  offices-administration:
    title: {zh: 市机关事务管理局, en: Government Offices Administration}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      assets: {template: trade, tier: office, title: {zh: 公物仓, en: Shared assets}}
      vehicles: {template: register, tier: office, title: {zh: 公务用车, en: Official cars}}
  housing-fund:
    title: {zh: 市住房公积金管理中心, en: Housing Provident Fund Centre}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      accounts: {template: trade, tier: office, title: {zh: 公积金账户, en: Fund accounts}}
      loans: {template: register, tier: office, title: {zh: 公积金贷款, en: Housing loans}}
  ocean-fisheries:
    title: {zh: 市海洋与渔业局, en: Ocean and Fisheries Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      vessels: {template: trade, tier: office, title: {zh: 渔船动态, en: Fishing vessels}}
      areas: {template: trade, tier: office, title: {zh: 海域使用, en: Use of sea areas}}
  meteorology:
    title: {zh: 市气象局, en: Meteorological Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      warnings: {template: trade, tier: office, title: {zh: 气象预警发布, en: Weather warnings}}
      observations: {template: register, tier: office, title: {zh: 观测资料, en: Observations}}
  earthquake:
    title: {zh: 市地震局, en: Earthquake Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      stations: {template: trade, tier: office, title: {zh: 地震台网, en: Seismic stations}}
      requirements: {template: register, tier: office, title: {zh: 抗震设防, en: Requirements for buildings}}
  tax:
    title: {zh: 市地方税务局, en: Local Tax Bureau}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      filing: {template: trade, tier: office, title: {zh: 电子申报, en: Electronic filing}}
      invoices: {template: trade, tier: office, title: {zh: 发票管理, en: Invoices}}
  court:
    title: {zh: 市人民法院, en: People's Court}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      cases: {template: trade, tier: office, title: {zh: 案件管理, en: Case management}}
      hearings: {template: register, tier: office, title: {zh: 庭审公开, en: Public hearings}}
  procuratorate:
    title: {zh: 市人民检察院, en: People's Procuratorate}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      cases: {template: trade, tier: office, title: {zh: 检察业务, en: Case management}}
      tips: {template: register, tier: office, title: {zh: 控告申诉, en: Complaints}}
  trade-union:
    title: {zh: 市总工会, en: Federation of Trade Unions}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      members: {template: trade, tier: office, title: {zh: 会员管理, en: Members}}
      aid: {template: trade, tier: office, title: {zh: 困难职工帮扶, en: Aid for workers}}
  youth-league:
    title: {zh: 市共青团委员会, en: Youth League Committee}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      inspection: {template: office, tier: office}
      volunteers: {template: trade, tier: office, title: {zh: 志愿服务, en: Volunteers}}
      members: {template: register, tier: office, title: {zh: 团员管理, en: Members}}
  women:
    title: {zh: 市妇女联合会, en: Women's Federation}
    quota: *usual
    applications:
      website: {template: website, tier: office}
      workflow: {template: office, tier: office}
      archive: {template: register, tier: office}
      duty: {template: office, tier: office}
      rights: {template: trade, tier: office, title: {zh: 维权服务, en: Advice on rights}}
      training: {template: register, tier: office, title: {zh: 妇女培训, en: Training}}
  # This department's servers were on the platform before govcloud. `govcloud discover` drafted its entry, whose IDs are
  # examples. Nothing is built or changed in its project at `base`. Two systems are copied whole to the backup site.
  disabled-persons:
    title: {zh: 市残疾人联合会, en: Disabled Persons' Federation}
    quota: *usual
    existing: {base: 0fd630f1f29d4da9953f48f1a09f76b5}
    applications:
      website: {tier: office, servers: [6513270e-269e-4d37-b2a7-4de452e6b438]}
      workflow: {tier: office, servers: [d23f0824-128b-4f33-8c5c-7fd0a6a3a450]}
      archive: {tier: office, servers: [9531985d-5d9d-49f8-9818-e811892f902b]}
      inspection: {tier: office, servers: [36f675cc-81e7-4ef5-a8e2-5d940ed90475]}
      cards:
        title: {zh: 残疾人证, en: Disability cards}
        tier: basic
        # The database starts first. It has two disks, which agree only if the server is paused for their snapshots.
        servers: [6b0d549b-6f03-475a-9600-a35a099950d8, 8d116ece-1738-47d9-bd9c-172411e20b8f]
        port: 8080
        probe: {ready: /login}
        protect: {to: backup, consistency: pause}
      aids:
        title: {zh: 辅具适配, en: Aids}
        tier: office
        servers: [90c192cf-d3ac-44af-8f21-ddb66cad4a26]
        port: 443
        protect: {to: backup, keep: 30d}

# The prices and the requests of the yearly demand plan (年度需求计划) are assumed. `govcloud usage plan --year 2027`
# shows that the approved requests fit, and that the pending one would exceed the capacity in September.
billing:
  currency: CNY
  prices:
    - {since: "2026-01-01", vcpu_hour: 0.08, ram_gb_hour: 0.03, volume_gb_month: 0.4, address_month: 20}

demand:
  health-records:
    title: {zh: 电子健康档案, en: Health records}
    department: health
    site: base
    since: "2027-02-01"
    vcpus: 120
    ram_gb: 480
    disk_gb: 20000
    approved_by: [city-office]
  fishing-vessels:
    title: {zh: 渔船监管, en: Fishing vessel tracking}
    department: ocean-fisheries
    site: base
    since: "2027-04-01"
    vcpus: 160
    ram_gb: 640
    disk_gb: 15000
    approved_by: [city-office]
  port-logistics:
    title: {zh: 港航物流, en: Port logistics}
    department: transport
    site: base
    since: "2027-06-01"
    vcpus: 200
    ram_gb: 800
    disk_gb: 20000
    approved_by: [city-office]
  video-analysis:
    title: {zh: 视频分析, en: Video analysis}
    department: public-security
    site: base
    since: "2027-09-01"
    vcpus: 480
    ram_gb: 1920
    disk_gb: 30000
  online-classes:
    title: {zh: 在线课堂, en: Online classes}
    department: education
    site: base
    since: "2027-11-01"
    vcpus: 80
    ram_gb: 320
    disk_gb: 8000
    approved_by: [city-office]

duties:
  supervise:
    city-office: {title: {zh: 市信息化主管部门, en: Information office of the city}}
  operate:
    cloud-provider: {title: {zh: 政务云服务商, en: Cloud service provider}}
  use:
    city-departments: {title: {zh: 全市 52 个部门, en: The city's 52 departments}}

# The Health Bureau's machine room is the first to be emptied. Its addresses and database names are examples.
external_systems:
  room-07:
    title: {zh: 卫生局机房, en: Machine room of the Health Bureau}
    networks: [10.200.7.0/24]
    postgresql: {hosts: [10.200.7.10], user: migration}
waves:
  wave-1:
    databases: {health_archive_db: room-07/archive, health_appointments_db: room-07/appointments}
    schedule: "Sat 22:00"
    window: 4h
    max_downtime: 10s
