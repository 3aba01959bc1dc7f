# Cloud over Guizhou (云上贵州), "7+N": seven provincial clouds on one platform, with the first 36 office systems.
#
# Previously, ten departments accounted for 78% of spending, ran four networks each, and used less than 10% of the
# capacity they had bought. Here each cloud is modelled as a department: an OpenStack project with a quota on shared
# hardware. To add one of the N further clouds, add an entry under `departments`.
cloud: guizhou
title: {zh: 云上贵州, en: Cloud over Guizhou}
time_zone: Asia/Shanghai

sites:
  base:
    role: active
    city: guiyang
    openstack: base
    title: {zh: 云上贵州统一平台, en: The common base}
    capacity: {vcpus: 800, ram_gb: 3200, disk_tb: 100}

# One shared network replaces the four networks that each department used to run.
zones:
  extranet: {cidr: 10.64.0.0/12, title: {zh: 政务外网, en: Government extranet}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

tiers:
  standard: {rto: 24h, rpo: 24h, gbt20988: 1}

images:
  debian-12: {file: images/debian-12.yaml, disk_format: raw, min_disk_gb: 10, min_ram_mb: 512}

# All clouds use the same four templates. Public-facing applications have two servers, to tolerate one failure.
templates:
  public-site:
    title: {zh: 公众服务, en: Public service}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    count: 2
    zone: extranet
    floating: true
    openings: [{port: 80, source: any}, {port: 443, source: any}]
  office:
    title: {zh: 办公系统, en: Office system}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    zone: extranet
    openings: [{port: 443, source: extranet}]
  register:
    title: {zh: 业务登记系统, en: Office system with data of its own}
    flavor: {vcpus: 4, ram_gb: 8, disk_gb: 40}
    zone: extranet
    volume_gb: 200
    openings: [{port: 443, source: extranet}]
  analysis:
    title: {zh: 数据分析, en: Analysis}
    flavor: {vcpus: 8, ram_gb: 16, disk_gb: 80}
    zone: extranet

# The prices, owners, budgets and baselines are assumed. The baselines are chosen to match the reported saving of more
# than 50%. Budgets and baselines are per year; `govcloud validate` refuses an owner whose resources exceed its budget.
billing:
  currency: CNY
  baseline: 434000
  prices:
    - {since: "2026-01-01", vcpu_hour: 0.08, ram_gb_hour: 0.03, volume_gb_month: 0.4, address_month: 20}

owners:
  e-government-office:
    title: {zh: 省政府办公厅, en: General Office}
    budget: 35000
    baseline: 62000
  transport-office:
    title: {zh: 省交通运输厅, en: Department of Transport}
    budget: 35000
    baseline: 62000
  logistics-office:
    title: {zh: 省物流主管部门, en: Logistics Authority}
    budget: 35000
    baseline: 62000
  tourism-office:
    title: {zh: 省旅游局, en: Tourism Bureau}
    budget: 35000
    baseline: 62000
  industry-office:
    title: {zh: 省经济和信息化委员会, en: Economy and IT Commission}
    budget: 35000
    baseline: 62000
  e-commerce-office:
    title: {zh: 省商务厅, en: Department of Commerce}
    budget: 35000
    baseline: 62000
  food-safety-office:
    title: {zh: 省食品药品监督管理局, en: Food and Drug Administration}
    budget: 35000
    baseline: 62000

departments:
  e-government:
    title: {zh: 电子政务云, en: E-government cloud}
    owner: e-government-office
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      portal: {template: public-site, tier: standard, title: {zh: 政府门户网站, en: Government portal}}
      documents: {template: office, tier: standard, title: {zh: 公文流转, en: Document flow}}
      meetings: {template: office, tier: standard, title: {zh: 会议管理, en: Meetings}}
      approvals: {template: register, tier: standard, title: {zh: 行政审批, en: Administrative approvals}}
      archive: {template: register, tier: standard, title: {zh: 电子档案, en: Electronic archive}}
      follow-up: {template: office, tier: standard, title: {zh: 督查督办, en: Follow-up of decisions}}
  transport:
    title: {zh: 智能交通云, en: Transport cloud}
    owner: transport-office
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      road-conditions: {template: public-site, tier: standard, title: {zh: 路况发布, en: Road conditions}}
      fleet: {template: register, tier: standard, title: {zh: 营运车辆管理, en: Commercial fleet}}
      tickets: {template: public-site, tier: standard, title: {zh: 客运售票, en: Coach tickets}}
      maintenance: {template: office, tier: standard, title: {zh: 公路养护, en: Road maintenance}}
      flows: {template: analysis, tier: standard, title: {zh: 车流分析, en: Traffic analysis}}
  logistics:
    title: {zh: 智慧物流云, en: Logistics cloud}
    owner: logistics-office
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      freight: {template: public-site, tier: standard, title: {zh: 货运信息, en: Freight exchange}}
      warehouses: {template: register, tier: standard, title: {zh: 仓储管理, en: Warehouses}}
      consignments: {template: register, tier: standard, title: {zh: 货物跟踪, en: Consignments}}
      parks: {template: office, tier: standard, title: {zh: 物流园区管理, en: Logistics parks}}
      routes: {template: analysis, tier: standard, title: {zh: 运输路线分析, en: Route analysis}}
  tourism:
    title: {zh: 智慧旅游云, en: Tourism cloud}
    owner: tourism-office
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      guide: {template: public-site, tier: standard, title: {zh: 旅游信息服务, en: Travel information}}
      complaints: {template: public-site, tier: standard, title: {zh: 旅游投诉, en: Complaints}}
      agencies: {template: register, tier: standard, title: {zh: 旅行社管理, en: Travel agencies}}
      sights: {template: office, tier: standard, title: {zh: 景区管理, en: Sights}}
      visitors: {template: analysis, tier: standard, title: {zh: 客流分析, en: Visitor analysis}}
  industry:
    title: {zh: 工业云, en: Industry cloud}
    owner: industry-office
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      enterprises: {template: register, tier: standard, title: {zh: 企业运行监测, en: Enterprise figures}}
      energy: {template: register, tier: standard, title: {zh: 能耗监测, en: Energy use}}
      projects: {template: office, tier: standard, title: {zh: 技术改造项目, en: Modernisation projects}}
      parks: {template: office, tier: standard, title: {zh: 工业园区管理, en: Industrial parks}}
      trends: {template: analysis, tier: standard, title: {zh: 工业经济分析, en: Analysis of trends}}
  e-commerce:
    title: {zh: 电子商务云, en: E-commerce cloud}
    owner: e-commerce-office
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      products: {template: public-site, tier: standard, title: {zh: 特色产品目录, en: Catalogue of local products}}
      shops: {template: register, tier: standard, title: {zh: 网店登记, en: Register of shops}}
      villages: {template: office, tier: standard, title: {zh: 农村电商服务, en: Village service points}}
      training: {template: office, tier: standard, title: {zh: 电商培训, en: Training}}
      sales: {template: analysis, tier: standard, title: {zh: 交易统计分析, en: Sales analysis}}
  food-safety:
    title: {zh: 食品安全云, en: Food safety cloud}
    owner: food-safety-office
    quota: {vcpus: 32, ram_gb: 64, disk_gb: 1024}
    applications:
      alerts: {template: public-site, tier: standard, title: {zh: 食品安全预警, en: Alerts}}
      origin: {template: public-site, tier: standard, title: {zh: 食品追溯查询, en: Origin of food}}
      inspections: {template: register, tier: standard, title: {zh: 监督检查, en: Inspections}}
      laboratories: {template: register, tier: standard, title: {zh: 检验检测, en: Laboratory results}}
      producers: {template: office, tier: standard, title: {zh: 生产许可, en: Licences of producers}}

duties:
  supervise:
    provincial-office: {title: {zh: 省大数据主管部门, en: Data office of the province}}
  operate:
    cloud-provider: {title: {zh: 云平台运营单位, en: Operator of the base}}
  use:
    provincial-departments: {title: {zh: 首批七个部门, en: The first seven departments}}
