# Jinan government cloud (济南市政务云): the city buys services instead of building data centres (以购代建).
# 52 departments run more than 300 applications and pay for what they use, about 30% less than before.
#
# Billing is by usage, so a department starts with the smallest sufficient template. This raises CPU utilisation from
# under 10% to 60-80%. To give an application larger servers, change its `template`.
cloud: jinan
title: {zh: 济南市政务云, en: Jinan government cloud}
time_zone: Asia/Shanghai

sites:
  provider:
    role: active
    city: jinan
    openstack: provider
    title: {zh: 政务云服务商数据中心, en: The provider's data centre}
    capacity: {vcpus: 800, ram_gb: 2400, disk_tb: 60}

zones:
  extranet: {cidr: 10.64.0.0/12, title: {zh: 政务外网, en: Government extranet}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

tiers:
  public: {rto: 4h, rpo: 24h, gbt20988: 1}
  office: {rto: 24h, rpo: 24h, gbt20988: 1}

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
  small:
    title: {zh: 小型应用, en: Small application}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    zone: extranet
    openings: [{port: 443, source: extranet}]
  medium:
    title: {zh: 中型应用, en: Medium application with data of its own}
    flavor: {vcpus: 2, ram_gb: 8, disk_gb: 20}
    zone: extranet
    volume_gb: 100
    openings: [{port: 443, source: extranet}]
  large:
    title: {zh: 大型应用, en: Large application with data of its own}
    flavor: {vcpus: 4, ram_gb: 16, disk_gb: 40}
    zone: extranet
    volume_gb: 500
    openings: [{port: 443, source: extranet}]

# The prices and the baseline are assumed; the baseline is chosen to match the reported saving of about 30%.
# `govcloud usage report` prints the bills, and `govcloud usage advise` finds servers that are too large.
billing:
  currency: CNY
  baseline: 1020000
  prices:
    - {since: "2026-01-01", vcpu_hour: 0.08, ram_gb_hour: 0.03, volume_gb_month: 0.4, address_month: 20}
    - {since: "2026-07-15", vcpu_hour: 0.07}

# A quota caps the resources that a department can be billed for; nothing is paid for in advance.
departments:
  government-office:
    title: {zh: 市政府办公室, en: Government Office}
    quota: &most {vcpus: 24, ram_gb: 64, disk_gb: 1024}
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      documents: {template: medium, tier: office, title: {zh: 公文流转, en: Document flow}}
      meetings: {template: small, tier: office, title: {zh: 会议管理, en: Meetings}}
  development-reform:
    title: {zh: 市发展和改革委员会, en: Development and Reform Commission}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      projects: {template: medium, tier: office, title: {zh: 投资项目审批, en: Investment projects}}
      prices: {template: medium, tier: office, title: {zh: 价格监测, en: Price monitoring}}
  economy-it:
    title: {zh: 市经济和信息化委员会, en: Economy and Information Technology Commission}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      enterprises: {template: medium, tier: office, title: {zh: 企业运行监测, en: Enterprise figures}}
      energy: {template: medium, tier: office, title: {zh: 节能监察, en: Energy saving}}
  education:
    title: {zh: 市教育局, en: Education Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      pupils: {template: large, tier: office, title: {zh: 学籍管理, en: Pupil register}}
      enrolment: {template: small, tier: office, title: {zh: 招生报名, en: School enrolment}}
  science-technology:
    title: {zh: 市科学技术局, en: Science and Technology Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      grants: {template: medium, tier: office, title: {zh: 科技计划申报, en: Research grants}}
      results: {template: medium, tier: office, title: {zh: 科技成果登记, en: Register of results}}
  ethnic-religious:
    title: {zh: 市民族宗教事务局, en: Ethnic and Religious Affairs Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      venues: {template: medium, tier: office, title: {zh: 宗教场所管理, en: Register of venues}}
      scholarships: {template: medium, tier: office, title: {zh: 少数民族助学, en: Scholarships}}
  public-security:
    title: {zh: 市公安局, en: Public Security Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      household: {template: large, tier: office, title: {zh: 户籍业务, en: Household registration}}
      traffic: {template: small, tier: office, title: {zh: 交通违法处理, en: Traffic offences}}
  supervision:
    title: {zh: 市监察局, en: Supervision Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      reports: {template: medium, tier: office, title: {zh: 举报受理, en: Reports of misconduct}}
      efficiency: {template: medium, tier: office, title: {zh: 效能监察, en: Efficiency of offices}}
  civil-affairs:
    title: {zh: 市民政局, en: Civil Affairs Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      marriage: {template: medium, tier: office, title: {zh: 婚姻登记, en: Marriage registration}}
      relief: {template: medium, tier: office, title: {zh: 社会救助, en: Social relief}}
  justice:
    title: {zh: 市司法局, en: Justice Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      legal-aid: {template: medium, tier: office, title: {zh: 法律援助, en: Legal aid}}
      notaries: {template: small, tier: office, title: {zh: 公证业务, en: Notaries}}
  finance:
    title: {zh: 市财政局, en: Finance Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      treasury: {template: large, tier: office, title: {zh: 国库集中支付, en: Treasury payments}}
      budget: {template: medium, tier: office, title: {zh: 预算编制, en: Budget}}
  human-resources:
    title: {zh: 市人力资源和社会保障局, en: Human Resources and Social Security Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      social-insurance: {template: large, tier: office, title: {zh: 社会保险, en: Social insurance}}
      jobs: {template: medium, tier: office, title: {zh: 就业服务, en: Job service}}
  land:
    title: {zh: 市国土资源局, en: Land and Resources Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      real-estate: {template: large, tier: office, title: {zh: 不动产登记, en: Real estate registration}}
      cadastre: {template: small, tier: office, title: {zh: 地籍管理, en: Cadastre}}
  planning:
    title: {zh: 市规划局, en: Planning Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      permits: {template: medium, tier: office, title: {zh: 规划许可, en: Planning permits}}
      maps: {template: medium, tier: office, title: {zh: 地理信息, en: Maps}}
  housing:
    title: {zh: 市住房和城乡建设局, en: Housing and Construction Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      contracts: {template: medium, tier: office, title: {zh: 商品房网签, en: Housing contracts}}
      sites: {template: medium, tier: office, title: {zh: 工地监管, en: Building sites}}
  environment:
    title: {zh: 市环境保护局, en: Environmental Protection Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      monitoring: {template: large, tier: office, title: {zh: 污染源在线监测, en: Online pollution monitoring}}
      permits: {template: small, tier: office, title: {zh: 排污许可, en: Discharge permits}}
  transport:
    title: {zh: 市交通运输局, en: Transport Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      fleet: {template: medium, tier: office, title: {zh: 营运车辆管理, en: Commercial fleet}}
      roads: {template: medium, tier: office, title: {zh: 公路养护, en: Road maintenance}}
  water:
    title: {zh: 市水利局, en: Water Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      floods: {template: medium, tier: office, title: {zh: 水情防汛, en: Water levels and floods}}
      abstraction: {template: medium, tier: office, title: {zh: 取水许可, en: Abstraction permits}}
  agriculture:
    title: {zh: 市农业局, en: Agriculture Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      subsidies: {template: medium, tier: office, title: {zh: 惠农补贴, en: Farm subsidies}}
      products: {template: small, tier: office, title: {zh: 农产品追溯, en: Origin of farm products}}
  forestry:
    title: {zh: 市林业局, en: Forestry Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      fires: {template: medium, tier: office, title: {zh: 森林防火, en: Forest fire watch}}
      felling: {template: medium, tier: office, title: {zh: 采伐许可, en: Felling permits}}
  commerce:
    title: {zh: 市商务局, en: Commerce Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      trade: {template: medium, tier: office, title: {zh: 外贸服务, en: Foreign trade service}}
      markets: {template: medium, tier: office, title: {zh: 市场运行监测, en: Market figures}}
  culture:
    title: {zh: 市文化局, en: Culture Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      library: {template: medium, tier: office, title: {zh: 公共图书馆, en: Public library}}
      heritage: {template: small, tier: office, title: {zh: 文物管理, en: Heritage register}}
  health:
    title: {zh: 市卫生局, en: Health Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      records: {template: large, tier: office, title: {zh: 居民健康档案, en: Health records}}
      appointments: {template: medium, tier: office, title: {zh: 预约挂号, en: Hospital appointments}}
  audit:
    title: {zh: 市审计局, en: Audit Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      analysis: {template: medium, tier: office, title: {zh: 审计数据分析, en: Audit analysis}}
      findings: {template: medium, tier: office, title: {zh: 整改跟踪, en: Follow-up of findings}}
  state-assets:
    title: {zh: 市国有资产监督管理委员会, en: State-owned Assets Commission}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      supervision: {template: medium, tier: office, title: {zh: 国资监管, en: Asset supervision}}
      property: {template: small, tier: office, title: {zh: 产权登记, en: Property rights}}
  statistics:
    title: {zh: 市统计局, en: Statistics Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      surveys: {template: medium, tier: office, title: {zh: 统计调查处理, en: Survey processing}}
      yearbook: {template: medium, tier: office, title: {zh: 统计年鉴, en: Yearbook}}
  market-regulation:
    title: {zh: 市市场监督管理局, en: Market Regulation Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      licences: {template: medium, tier: office, title: {zh: 企业登记, en: Business licences}}
      complaints: {template: medium, tier: office, title: {zh: 消费投诉, en: Consumer complaints}}
  quality:
    title: {zh: 市质量技术监督局, en: Quality Supervision Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      equipment: {template: medium, tier: office, title: {zh: 特种设备管理, en: Special equipment}}
      standards: {template: small, tier: office, title: {zh: 标准信息, en: Standards}}
  food-drugs:
    title: {zh: 市食品药品监督管理局, en: Food and Drug Administration}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      inspections: {template: medium, tier: office, title: {zh: 食品安全检查, en: Food inspections}}
      pharmacies: {template: medium, tier: office, title: {zh: 药店监管, en: Pharmacies}}
  work-safety:
    title: {zh: 市安全生产监督管理局, en: Work Safety Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      hazards: {template: medium, tier: office, title: {zh: 隐患排查, en: Hazards}}
      chemicals: {template: medium, tier: office, title: {zh: 危化品管理, en: Dangerous goods}}
  tourism:
    title: {zh: 市旅游局, en: Tourism Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      guide: {template: medium, tier: office, title: {zh: 旅游信息服务, en: Travel information}}
      agencies: {template: small, tier: office, title: {zh: 旅行社管理, en: Travel agencies}}
  grain:
    title: {zh: 市粮食局, en: Grain Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      stocks: {template: medium, tier: office, title: {zh: 储备粮监管, en: Grain stocks}}
      purchases: {template: medium, tier: office, title: {zh: 粮食收购, en: Grain purchases}}
  city-management:
    title: {zh: 市城市管理局, en: City Management Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      cases: {template: medium, tier: office, title: {zh: 数字城管, en: City inspections}}
      licences: {template: medium, tier: office, title: {zh: 市容许可, en: Street permits}}
  civil-defence:
    title: {zh: 市人民防空办公室, en: Civil Defence Office}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      shelters: {template: medium, tier: office, title: {zh: 人防工程管理, en: Shelters}}
      sirens: {template: small, tier: office, title: {zh: 警报管理, en: Sirens}}
  petitions:
    title: {zh: 市信访局, en: Petitions Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      letters: {template: medium, tier: office, title: {zh: 网上信访, en: Online petitions}}
      hotline: {template: medium, tier: office, title: {zh: 热线工单, en: Hotline}}
  archives:
    title: {zh: 市档案局, en: Archives Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      holdings: {template: medium, tier: office, title: {zh: 馆藏档案, en: Holdings}}
      reading-room: {template: medium, tier: office, title: {zh: 档案查阅, en: Reading room}}
  sports:
    title: {zh: 市体育局, en: Sports Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      halls: {template: medium, tier: office, title: {zh: 场馆管理, en: Sports halls}}
      events: {template: small, tier: office, title: {zh: 赛事报名, en: Events}}
  foreign-affairs:
    title: {zh: 市外事办公室, en: Foreign Affairs Office}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      visits: {template: medium, tier: office, title: {zh: 因公出访审批, en: Official visits}}
      guests: {template: medium, tier: office, title: {zh: 外宾接待, en: Foreign guests}}
  legislative-affairs:
    title: {zh: 市法制办公室, en: Legislative Affairs Office}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      rules: {template: medium, tier: office, title: {zh: 规范性文件, en: Local rules}}
      reviews: {template: medium, tier: office, title: {zh: 行政复议, en: Administrative review}}
  government-services:
    title: {zh: 市行政服务中心, en: Government Service Centre}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      hall: {template: medium, tier: office, title: {zh: 办事大厅, en: Service hall}}
      queue: {template: small, tier: office, title: {zh: 大厅叫号, en: Hall queue}}
  offices-administration:
    title: {zh: 市机关事务管理局, en: Government Offices Administration}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      assets: {template: medium, tier: office, title: {zh: 公物仓, en: Shared assets}}
      vehicles: {template: medium, tier: office, title: {zh: 公务用车, en: Official cars}}
  housing-fund:
    title: {zh: 市住房公积金管理中心, en: Housing Provident Fund Centre}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      accounts: {template: large, tier: office, title: {zh: 公积金账户, en: Fund accounts}}
      loans: {template: medium, tier: office, title: {zh: 公积金贷款, en: Housing loans}}
  ocean-fisheries:
    title: {zh: 市海洋与渔业局, en: Ocean and Fisheries Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      vessels: {template: medium, tier: office, title: {zh: 渔船动态, en: Fishing vessels}}
      areas: {template: small, tier: office, title: {zh: 海域使用, en: Use of sea areas}}
  meteorology:
    title: {zh: 市气象局, en: Meteorological Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      warnings: {template: medium, tier: office, title: {zh: 气象预警发布, en: Weather warnings}}
      observations: {template: medium, tier: office, title: {zh: 观测资料, en: Observations}}
  earthquake:
    title: {zh: 市地震局, en: Earthquake Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      stations: {template: medium, tier: office, title: {zh: 地震台网, en: Seismic stations}}
      requirements: {template: medium, tier: office, title: {zh: 抗震设防, en: Requirements for buildings}}
  tax:
    title: {zh: 市地方税务局, en: Local Tax Bureau}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      filing: {template: large, tier: office, title: {zh: 电子申报, en: Electronic filing}}
      invoices: {template: small, tier: office, title: {zh: 发票管理, en: Invoices}}
  court:
    title: {zh: 市人民法院, en: People's Court}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      cases: {template: medium, tier: office, title: {zh: 案件管理, en: Case management}}
      hearings: {template: medium, tier: office, title: {zh: 庭审公开, en: Public hearings}}
  procuratorate:
    title: {zh: 市人民检察院, en: People's Procuratorate}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      cases: {template: medium, tier: office, title: {zh: 检察业务, en: Case management}}
      tips: {template: medium, tier: office, title: {zh: 控告申诉, en: Complaints}}
  trade-union:
    title: {zh: 市总工会, en: Federation of Trade Unions}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      members: {template: medium, tier: office, title: {zh: 会员管理, en: Members}}
      aid: {template: small, tier: office, title: {zh: 困难职工帮扶, en: Aid for workers}}
  youth-league:
    title: {zh: 市共青团委员会, en: Youth League Committee}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      volunteers: {template: medium, tier: office, title: {zh: 志愿服务, en: Volunteers}}
      members: {template: medium, tier: office, title: {zh: 团员管理, en: Members}}
  women:
    title: {zh: 市妇女联合会, en: Women's Federation}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      rights: {template: medium, tier: office, title: {zh: 维权服务, en: Advice on rights}}
      training: {template: medium, tier: office, title: {zh: 妇女培训, en: Training}}
  disabled-persons:
    title: {zh: 市残疾人联合会, en: Disabled Persons' Federation}
    quota: *most
    applications:
      website: {template: website, tier: public}
      workflow: {template: small, tier: office}
      statistics: {template: small, tier: office}
      archive: {template: small, tier: office}
      cards: {template: medium, tier: office, title: {zh: 残疾人证, en: Disability cards}}
      aids: {template: small, tier: office, title: {zh: 辅具适配, en: Aids}}

duties:
  supervise:
    city-office: {title: {zh: 市信息化主管部门, en: Information office of the city}}
  operate:
    cloud-provider: {title: {zh: 政务云服务商, en: Cloud service provider}}
  use:
    city-departments: {title: {zh: 全市 52 个部门, en: The city's 52 departments}}
