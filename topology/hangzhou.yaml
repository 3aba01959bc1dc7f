# Hangzhou government cloud (杭州市政务云): 25 departments, 42 systems, hundreds of hosts and cloud databases.
#
# Each system has its own database and adds servers on demand: to scale a system, change only its `count`.
cloud: hangzhou
title: {zh: 杭州市政务云, en: Hangzhou government cloud}
time_zone: Asia/Shanghai

# The real platform has one known site. Backups must survive its loss, so a backup site in another city is assumed.
sites:
  platform:
    role: active
    city: hangzhou
    openstack: platform
    title: {zh: 政务云计算平台, en: Computing platform}
    capacity: {vcpus: 3200, ram_gb: 12800, disk_tb: 400}
  backup:
    role: dr
    city: another-city
    openstack: backup
    title: {zh: 异地备份中心, en: Backups in another city}
    capacity: {vcpus: 64, ram_gb: 256, disk_tb: 50}

links:
  - {between: [platform, backup], kind: leased, latency_ms: 3, bandwidth_mbps: 2000, carrier: telecom}

zones:
  extranet: {cidr: 10.64.0.0/12, title: {zh: 政务外网, en: Government extranet}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

tiers:
  standard: {rto: 24h, rpo: 1h, gbt20988: 2}

images:
  debian-12: {file: images/debian-12.yaml, disk_format: raw, min_disk_gb: 10, min_ram_mb: 512}

templates:
  public-site:
    title: {zh: 公众服务, en: Public service}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    count: 4
    zone: extranet
    floating: true
    openings: [{port: 80, source: any}, {port: 443, source: any}]
  office:
    title: {zh: 内部业务系统, en: Office system}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    count: 4
    zone: extranet
    openings: [{port: 443, source: extranet}]

services:
  # One etcd cluster, shared by all databases, records which server is the primary of each.
  quorum:
    title: {zh: 仲裁服务, en: Quorum}
    kind: etcd
    tier: standard
    department: economy-it
    zone: extranet
    placement: {platform: 3}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
  packages:
    title: {zh: 软件源, en: Package repository}
    kind: repository
    department: economy-it
    zone: extranet
    placement: {platform: 1, backup: 1}
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 40}
  backups:
    title: {zh: 数据库备份, en: Backups of the databases}
    kind: object-store
    department: economy-it
    zone: extranet
    placement: {backup: 1}
    flavor: {vcpus: 8, ram_gb: 16, disk_gb: 40}
    volume_gb: 20000
  # Cloud databases (云数据库), one per system, all configured alike: `&two` is a YAML anchor and `*two` reuses it.
  documents:
    {kind: postgresql, tier: standard, department: government-office, placement: &two {platform: 2},
     flavor: &size {vcpus: 4, ram_gb: 8, disk_gb: 40}, volume_gb: 200}
  meetings:
    {kind: postgresql, tier: standard, department: government-office, placement: *two, flavor: *size, volume_gb: 200}
  projects:
    {kind: postgresql, tier: standard, department: development-reform, placement: *two, flavor: *size, volume_gb: 200}
  prices:
    {kind: postgresql, tier: standard, department: development-reform, placement: *two, flavor: *size, volume_gb: 200}
  enterprises:
    {kind: postgresql, tier: standard, department: economy-it, placement: *two, flavor: *size, volume_gb: 200}
  energy:
    {kind: postgresql, tier: standard, department: economy-it, placement: *two, flavor: *size, volume_gb: 200}
  pupils:
    {kind: postgresql, tier: standard, department: education, placement: *two, flavor: *size, volume_gb: 200}
  enrolment:
    {kind: postgresql, tier: standard, department: education, placement: *two, flavor: *size, volume_gb: 200}
  grants:
    {kind: postgresql, tier: standard, department: science-technology, placement: *two, flavor: *size, volume_gb: 200}
  results:
    {kind: postgresql, tier: standard, department: science-technology, placement: *two, flavor: *size, volume_gb: 200}
  venues:
    {kind: postgresql, tier: standard, department: ethnic-religious, placement: *two, flavor: *size, volume_gb: 200}
  scholarships:
    {kind: postgresql, tier: standard, department: ethnic-religious, placement: *two, flavor: *size, volume_gb: 200}
  household:
    {kind: postgresql, tier: standard, department: public-security, placement: *two, flavor: *size, volume_gb: 200}
  traffic:
    {kind: postgresql, tier: standard, department: public-security, placement: *two, flavor: *size, volume_gb: 200}
  reports:
    {kind: postgresql, tier: standard, department: supervision, placement: *two, flavor: *size, volume_gb: 200}
  efficiency:
    {kind: postgresql, tier: standard, department: supervision, placement: *two, flavor: *size, volume_gb: 200}
  marriage:
    {kind: postgresql, tier: standard, department: civil-affairs, placement: *two, flavor: *size, volume_gb: 200}
  relief:
    {kind: postgresql, tier: standard, department: civil-affairs, placement: *two, flavor: *size, volume_gb: 200}
  legal-aid:
    {kind: postgresql, tier: standard, department: justice, placement: *two, flavor: *size, volume_gb: 200}
  notaries:
    {kind: postgresql, tier: standard, department: justice, placement: *two, flavor: *size, volume_gb: 200}
  treasury:
    {kind: postgresql, tier: standard, department: finance, placement: *two, flavor: *size, volume_gb: 200}
  budget:
    {kind: postgresql, tier: standard, department: finance, placement: *two, flavor: *size, volume_gb: 200}
  social-insurance:
    {kind: postgresql, tier: standard, department: human-resources, placement: *two, flavor: *size, volume_gb: 200}
  jobs:
    {kind: postgresql, tier: standard, department: human-resources, placement: *two, flavor: *size, volume_gb: 200}
  real-estate:
    {kind: postgresql, tier: standard, department: land, placement: *two, flavor: *size, volume_gb: 200}
  cadastre:
    {kind: postgresql, tier: standard, department: land, placement: *two, flavor: *size, volume_gb: 200}
  planning-permits:
    {kind: postgresql, tier: standard, department: planning, placement: *two, flavor: *size, volume_gb: 200}
  maps:
    {kind: postgresql, tier: standard, department: planning, placement: *two, flavor: *size, volume_gb: 200}
  contracts:
    {kind: postgresql, tier: standard, department: housing, placement: *two, flavor: *size, volume_gb: 200}
  sites:
    {kind: postgresql, tier: standard, department: housing, placement: *two, flavor: *size, volume_gb: 200}
  monitoring:
    {kind: postgresql, tier: standard, department: environment, placement: *two, flavor: *size, volume_gb: 200}
  environment-permits:
    {kind: postgresql, tier: standard, department: environment, placement: *two, flavor: *size, volume_gb: 200}
  fleet:
    {kind: postgresql, tier: standard, department: transport, placement: *two, flavor: *size, volume_gb: 200}
  roads:
    {kind: postgresql, tier: standard, department: transport, placement: *two, flavor: *size, volume_gb: 200}
  floods:
    {kind: postgresql, tier: standard, department: water, placement: *two, flavor: *size, volume_gb: 200}
  subsidies:
    {kind: postgresql, tier: standard, department: agriculture, placement: *two, flavor: *size, volume_gb: 200}
  fires:
    {kind: postgresql, tier: standard, department: forestry, placement: *two, flavor: *size, volume_gb: 200}
  trade:
    {kind: postgresql, tier: standard, department: commerce, placement: *two, flavor: *size, volume_gb: 200}
  library:
    {kind: postgresql, tier: standard, department: culture, placement: *two, flavor: *size, volume_gb: 200}
  records:
    {kind: postgresql, tier: standard, department: health, placement: *two, flavor: *size, volume_gb: 200}
  analysis:
    {kind: postgresql, tier: standard, department: audit, placement: *two, flavor: *size, volume_gb: 200}
  supervision:
    {kind: postgresql, tier: standard, department: state-assets, placement: *two, flavor: *size, volume_gb: 200}

departments:
  government-office:
    title: {zh: 市政府办公室, en: Government Office}
    quota: &usual {vcpus: 64, ram_gb: 128, disk_gb: 2048, floating_addresses: 8}
    applications:
      documents: {template: office, tier: standard, title: {zh: 公文流转, en: Document flow}}
      meetings: {template: office, tier: standard, title: {zh: 会议管理, en: Meetings}}
  development-reform:
    title: {zh: 市发展和改革委员会, en: Development and Reform Commission}
    quota: *usual
    applications:
      projects: {template: office, tier: standard, title: {zh: 投资项目审批, en: Investment projects}}
      prices: {template: public-site, tier: standard, title: {zh: 价格监测, en: Price monitoring}}
  economy-it:
    title: {zh: 市经济和信息化委员会, en: Economy and Information Technology Commission}
    quota: {vcpus: 96, ram_gb: 192, disk_gb: 24576, floating_addresses: 8, servers: 30}
    applications:
      enterprises: {template: office, tier: standard, title: {zh: 企业运行监测, en: Enterprise figures}}
      energy: {template: office, tier: standard, title: {zh: 节能监察, en: Energy saving}}
  education:
    title: {zh: 市教育局, en: Education Bureau}
    quota: *usual
    applications:
      pupils: {template: public-site, tier: standard, title: {zh: 学籍管理, en: Pupil register}}
      enrolment: {template: public-site, tier: standard, title: {zh: 招生报名, en: School enrolment}}
  science-technology:
    title: {zh: 市科学技术局, en: Science and Technology Bureau}
    quota: *usual
    applications:
      grants: {template: office, tier: standard, title: {zh: 科技计划申报, en: Research grants}}
      results: {template: office, tier: standard, title: {zh: 科技成果登记, en: Register of results}}
  ethnic-religious:
    title: {zh: 市民族宗教事务局, en: Ethnic and Religious Affairs Bureau}
    quota: *usual
    applications:
      venues: {template: office, tier: standard, title: {zh: 宗教场所管理, en: Register of venues}}
      scholarships: {template: office, tier: standard, title: {zh: 少数民族助学, en: Scholarships}}
  public-security:
    title: {zh: 市公安局, en: Public Security Bureau}
    quota: *usual
    applications:
      household: {template: office, tier: standard, title: {zh: 户籍业务, en: Household registration}}
      traffic: {template: office, tier: standard, title: {zh: 交通违法处理, en: Traffic offences}}
  supervision:
    title: {zh: 市监察局, en: Supervision Bureau}
    quota: *usual
    applications:
      reports: {template: office, tier: standard, title: {zh: 举报受理, en: Reports of misconduct}}
      efficiency: {template: office, tier: standard, title: {zh: 效能监察, en: Efficiency of offices}}
  civil-affairs:
    title: {zh: 市民政局, en: Civil Affairs Bureau}
    quota: *usual
    applications:
      marriage: {template: public-site, tier: standard, title: {zh: 婚姻登记, en: Marriage registration}}
      relief: {template: office, tier: standard, title: {zh: 社会救助, en: Social relief}}
  justice:
    title: {zh: 市司法局, en: Justice Bureau}
    quota: *usual
    applications:
      legal-aid: {template: public-site, tier: standard, title: {zh: 法律援助, en: Legal aid}}
      notaries: {template: office, tier: standard, title: {zh: 公证业务, en: Notaries}}
  finance:
    title: {zh: 市财政局, en: Finance Bureau}
    quota: *usual
    applications:
      treasury: {template: office, tier: standard, title: {zh: 国库集中支付, en: Treasury payments}}
      budget: {template: office, tier: standard, title: {zh: 预算编制, en: Budget}}
  human-resources:
    title: {zh: 市人力资源和社会保障局, en: Human Resources and Social Security Bureau}
    quota: *usual
    applications:
      social-insurance: {template: office, tier: standard, title: {zh: 社会保险, en: Social insurance}}
      jobs: {template: public-site, tier: standard, title: {zh: 就业服务, en: Job service}}
  land:
    title: {zh: 市国土资源局, en: Land and Resources Bureau}
    quota: *usual
    applications:
      real-estate: {template: office, tier: standard, title: {zh: 不动产登记, en: Real estate registration}}
      cadastre: {template: office, tier: standard, title: {zh: 地籍管理, en: Cadastre}}
  planning:
    title: {zh: 市规划局, en: Planning Bureau}
    quota: *usual
    applications:
      permits: {template: office, tier: standard, title: {zh: 规划许可, en: Planning permits}}
      maps: {template: office, tier: standard, title: {zh: 地理信息, en: Maps}}
  housing:
    title: {zh: 市住房和城乡建设局, en: Housing and Construction Bureau}
    quota: *usual
    applications:
      contracts: {template: office, tier: standard, title: {zh: 商品房网签, en: Housing contracts}}
      sites: {template: office, tier: standard, title: {zh: 工地监管, en: Building sites}}
  environment:
    title: {zh: 市环境保护局, en: Environmental Protection Bureau}
    quota: *usual
    applications:
      monitoring: {template: office, tier: standard, title: {zh: 污染源在线监测, en: Online pollution monitoring}}
      permits: {template: office, tier: standard, title: {zh: 排污许可, en: Discharge permits}}
  transport:
    title: {zh: 市交通运输局, en: Transport Bureau}
    quota: *usual
    applications:
      fleet: {template: office, tier: standard, title: {zh: 营运车辆管理, en: Commercial fleet}}
      roads: {template: office, tier: standard, title: {zh: 公路养护, en: Road maintenance}}
  water:
    title: {zh: 市水利局, en: Water Bureau}
    quota: *usual
    applications:
      floods: {template: office, tier: standard, title: {zh: 水情防汛, en: Water levels and floods}}
  agriculture:
    title: {zh: 市农业局, en: Agriculture Bureau}
    quota: *usual
    applications:
      subsidies: {template: office, tier: standard, title: {zh: 惠农补贴, en: Farm subsidies}}
  forestry:
    title: {zh: 市林业局, en: Forestry Bureau}
    quota: *usual
    applications:
      fires: {template: office, tier: standard, title: {zh: 森林防火, en: Forest fire watch}}
  commerce:
    title: {zh: 市商务局, en: Commerce Bureau}
    quota: *usual
    applications:
      trade: {template: public-site, tier: standard, title: {zh: 外贸服务, en: Foreign trade service}}
  culture:
    title: {zh: 市文化局, en: Culture Bureau}
    quota: *usual
    applications:
      library: {template: public-site, tier: standard, title: {zh: 公共图书馆, en: Public library}}
  health:
    title: {zh: 市卫生局, en: Health Bureau}
    quota: *usual
    applications:
      records: {template: office, tier: standard, title: {zh: 居民健康档案, en: Health records}}
  audit:
    title: {zh: 市审计局, en: Audit Bureau}
    quota: *usual
    applications:
      analysis: {template: office, tier: standard, title: {zh: 审计数据分析, en: Audit analysis}}
  state-assets:
    title: {zh: 市国有资产监督管理委员会, en: State-owned Assets Commission}
    quota: *usual
    applications:
      supervision: {template: office, tier: standard, title: {zh: 国资监管, en: Asset supervision}}

duties:
  supervise:
    city-office: {title: {zh: 市信息化主管部门, en: Information office of the city}}
  operate:
    cloud-provider: {title: {zh: 政务云服务商, en: Cloud service provider}}
  use:
    city-departments: {title: {zh: 25 个部门, en: The 25 departments}}
