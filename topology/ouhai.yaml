# Ouhai district cloud (瓯海区政务云), Wenzhou: a small cloud with fixed capacity. More than 230 district services run
# on about 100 servers, each created from one of three templates.
#
# This is the simplest example: one site and no managed databases. quanzhou.yaml explains every section.
cloud: ouhai
title: {zh: 瓯海区政务云, en: Ouhai district cloud}
time_zone: Asia/Shanghai

# `capacity` is the total available. `govcloud validate` reports when the departments request more than this.
sites:
  ouhai:
    role: active
    city: wenzhou
    openstack: ouhai
    title: {zh: 瓯海区政务云机房, en: Machine room of the district}
    capacity: {vcpus: 140, ram_gb: 416, disk_tb: 12}

zones:
  extranet: {cidr: 10.64.0.0/16, title: {zh: 政务外网, en: Government extranet}}
  edge: {cidr: 172.20.0.0/20, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

# With one site, the highest level that can be claimed is GB/T 20988 level 1 (off-site backups).
tiers:
  standard: {rto: 24h, rpo: 24h, gbt20988: 1}

images:
  debian-12: {file: images/debian-12.yaml, disk_format: raw, min_disk_gb: 10, min_ram_mb: 512}

# Application templates (应用模板): a department requests one and gets its server within minutes. Servers can reach
# each other only as the template's ingress rules and the flows allow, both within and between departments.
templates:
  office:
    title: {zh: 办公系统, en: Office system}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
    zone: extranet
    volume_gb: 100
    openings: [{port: 443, source: extranet}]
  website:
    title: {zh: 部门网站, en: Website with a floating address}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    zone: extranet
    floating: true
    openings: [{port: 80, source: any}, {port: 443, source: any}]
  business:
    title: {zh: 业务系统, en: Department's own system}
    flavor: {vcpus: 1, ram_gb: 4, disk_gb: 20}
    zone: extranet
    volume_gb: 100
    openings: [{port: 443, source: extranet}]

# All departments have the same quota. `&share` is a YAML anchor and `*share` reuses it, within the same file.
departments:
  government-office:
    title: {zh: 区政府办公室, en: Government Office}
    quota: &share {vcpus: 4, ram_gb: 12, disk_gb: 200, servers: 4, volumes: 4, floating_addresses: 1}
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      documents: {template: business, tier: standard, title: {zh: 公文流转, en: Document flow}}
  development-reform:
    title: {zh: 区发展和改革委员会, en: Development and Reform Commission}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      projects: {template: business, tier: standard, title: {zh: 投资项目审批, en: Investment projects}}
  economy-it:
    title: {zh: 区经济和信息化委员会, en: Economy and Information Technology Commission}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      enterprises: {template: business, tier: standard, title: {zh: 企业运行监测, en: Enterprise figures}}
  education:
    title: {zh: 区教育局, en: Education Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      pupils: {template: business, tier: standard, title: {zh: 学籍管理, en: Pupil register}}
  science-technology:
    title: {zh: 区科学技术局, en: Science and Technology Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      grants: {template: business, tier: standard, title: {zh: 科技计划申报, en: Research grants}}
  ethnic-religious:
    title: {zh: 区民族宗教事务局, en: Ethnic and Religious Affairs Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      venues: {template: business, tier: standard, title: {zh: 宗教场所管理, en: Register of venues}}
  public-security:
    title: {zh: 区公安局, en: Public Security Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      household: {template: business, tier: standard, title: {zh: 户籍业务, en: Household registration}}
  supervision:
    title: {zh: 区监察局, en: Supervision Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      reports: {template: business, tier: standard, title: {zh: 举报受理, en: Reports of misconduct}}
  civil-affairs:
    title: {zh: 区民政局, en: Civil Affairs Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      marriage: {template: business, tier: standard, title: {zh: 婚姻登记, en: Marriage registration}}
  justice:
    title: {zh: 区司法局, en: Justice Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      legal-aid: {template: business, tier: standard, title: {zh: 法律援助, en: Legal aid}}
  finance:
    title: {zh: 区财政局, en: Finance Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      treasury: {template: business, tier: standard, title: {zh: 国库集中支付, en: Treasury payments}}
  human-resources:
    title: {zh: 区人力资源和社会保障局, en: Human Resources and Social Security Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      social-insurance: {template: business, tier: standard, title: {zh: 社会保险, en: Social insurance}}
  land:
    title: {zh: 区国土资源局, en: Land and Resources Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      real-estate: {template: business, tier: standard, title: {zh: 不动产登记, en: Real estate registration}}
  planning:
    title: {zh: 区规划局, en: Planning Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      permits: {template: business, tier: standard, title: {zh: 规划许可, en: Planning permits}}
  housing:
    title: {zh: 区住房和城乡建设局, en: Housing and Construction Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      contracts: {template: business, tier: standard, title: {zh: 商品房网签, en: Housing contracts}}
  environment:
    title: {zh: 区环境保护局, en: Environmental Protection Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      monitoring: {template: business, tier: standard, title: {zh: 污染源在线监测, en: Online pollution monitoring}}
  transport:
    title: {zh: 区交通运输局, en: Transport Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      fleet: {template: business, tier: standard, title: {zh: 营运车辆管理, en: Commercial fleet}}
  water:
    title: {zh: 区水利局, en: Water Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      floods: {template: business, tier: standard, title: {zh: 水情防汛, en: Water levels and floods}}
  agriculture:
    title: {zh: 区农业局, en: Agriculture Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      subsidies: {template: business, tier: standard, title: {zh: 惠农补贴, en: Farm subsidies}}
  forestry:
    title: {zh: 区林业局, en: Forestry Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      fires: {template: business, tier: standard, title: {zh: 森林防火, en: Forest fire watch}}
  commerce:
    title: {zh: 区商务局, en: Commerce Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      trade: {template: business, tier: standard, title: {zh: 外贸服务, en: Foreign trade service}}
  culture:
    title: {zh: 区文化局, en: Culture Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      library: {template: business, tier: standard, title: {zh: 公共图书馆, en: Public library}}
  health:
    title: {zh: 区卫生局, en: Health Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      records: {template: business, tier: standard, title: {zh: 居民健康档案, en: Health records}}
  audit:
    title: {zh: 区审计局, en: Audit Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      analysis: {template: business, tier: standard, title: {zh: 审计数据分析, en: Audit analysis}}
  state-assets:
    title: {zh: 区国有资产监督管理委员会, en: State-owned Assets Commission}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      supervision: {template: business, tier: standard, title: {zh: 国资监管, en: Asset supervision}}
  statistics:
    title: {zh: 区统计局, en: Statistics Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      surveys: {template: business, tier: standard, title: {zh: 统计调查处理, en: Survey processing}}
  market-regulation:
    title: {zh: 区市场监督管理局, en: Market Regulation Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      licences: {template: business, tier: standard, title: {zh: 企业登记, en: Business licences}}
  quality:
    title: {zh: 区质量技术监督局, en: Quality Supervision Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      equipment: {template: business, tier: standard, title: {zh: 特种设备管理, en: Special equipment}}
  food-drugs:
    title: {zh: 区食品药品监督管理局, en: Food and Drug Administration}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      inspections: {template: business, tier: standard, title: {zh: 食品安全检查, en: Food inspections}}
  work-safety:
    title: {zh: 区安全生产监督管理局, en: Work Safety Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      hazards: {template: business, tier: standard, title: {zh: 隐患排查, en: Hazards}}
  tourism:
    title: {zh: 区旅游局, en: Tourism Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      guide: {template: business, tier: standard, title: {zh: 旅游信息服务, en: Travel information}}
  grain:
    title: {zh: 区粮食局, en: Grain Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      stocks: {template: business, tier: standard, title: {zh: 储备粮监管, en: Grain stocks}}
  city-management:
    title: {zh: 区城市管理局, en: City Management Bureau}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      cases: {template: business, tier: standard, title: {zh: 数字城管, en: City inspections}}
  civil-defence:
    title: {zh: 区人民防空办公室, en: Civil Defence Office}
    quota: *share
    applications:
      workflow: {template: office, tier: standard}
      website: {template: website, tier: standard}
      shelters: {template: business, tier: standard, title: {zh: 人防工程管理, en: Shelters}}

# The district is linked to the clouds of its city and province. Their networks and these flows are assumed.
external_systems:
  city-cloud: {title: {zh: 温州市政务云, en: Wenzhou city cloud}, networks: [198.51.100.0/24]}
  province-cloud: {title: {zh: 浙江省政务云, en: Zhejiang provincial cloud}, networks: [203.0.113.0/24]}

# Each flow opens one path in addition to the templates' rules. `govcloud status --isolation` looks for any other.
network_flows:
  school-payments: {source: education, target: finance-treasury, ports: [8443]}
  city-documents: {source: city-cloud, target: government-office-documents, ports: [443]}
  project-approvals: {source: development-reform-projects, target: province-cloud, ports: [443]}

duties:
  supervise:
    district-office: {title: {zh: 区政府信息化主管部门, en: Information office of the district}}
  operate:
    cloud-provider: {title: {zh: 政务云服务商, en: Cloud service provider}}
  use:
    district-departments: {title: {zh: 全区各部门, en: The district's departments}}
