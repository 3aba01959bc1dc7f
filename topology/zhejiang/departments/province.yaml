# Provincial departments. Identical offices reuse one quota and one application definition through YAML anchors (`&`).
departments:
  province-government-office:
    title: {zh: 浙江省政府办公厅}
    quota: &share {vcpus: 2, ram_gb: 4, disk_gb: 100, servers: 2, volumes: 2, floating_addresses: 0}
    applications: &front {exchange: {template: front-end, tier: office}}
  province-development-reform: {title: {zh: 浙江省发展和改革委员会}, quota: *share, applications: *front}
  province-economy-it: {title: {zh: 浙江省经济和信息化委员会}, quota: *share, applications: *front}
  province-education: {title: {zh: 浙江省教育厅}, quota: *share, applications: *front}
  province-science-technology: {title: {zh: 浙江省科学技术厅}, quota: *share, applications: *front}
  province-ethnic-religious: {title: {zh: 浙江省民族宗教事务委员会}, quota: *share, applications: *front}
  province-public-security: {title: {zh: 浙江省公安厅}, quota: *share, applications: *front}
  province-supervision: {title: {zh: 浙江省监察厅}, quota: *share, applications: *front}
  province-civil-affairs: {title: {zh: 浙江省民政厅}, quota: *share, applications: *front}
  province-justice: {title: {zh: 浙江省司法厅}, quota: *share, applications: *front}
  province-finance:
    title: {zh: 浙江省财政厅}
    quota: {vcpus: 64, ram_gb: 256, disk_gb: 4096, floating_addresses: 8}
    applications:
      exchange: {template: front-end, tier: office}
      payment: {template: public-site, tier: accepted, title: {zh: 网上缴费, en: Online payment}}
  province-human-resources: {title: {zh: 浙江省人力资源和社会保障厅}, quota: *share, applications: *front}
  province-land: {title: {zh: 浙江省国土资源厅}, quota: *share, applications: *front}
  province-ocean-fisheries: {title: {zh: 浙江省海洋与渔业局}, quota: *share, applications: *front}
  province-housing: {title: {zh: 浙江省住房和城乡建设厅}, quota: *share, applications: *front}
  province-environment: {title: {zh: 浙江省环境保护厅}, quota: *share, applications: *front}
  province-transport: {title: {zh: 浙江省交通运输厅}, quota: *share, applications: *front}
  province-water: {title: {zh: 浙江省水利厅}, quota: *share, applications: *front}
  province-agriculture: {title: {zh: 浙江省农业厅}, quota: *share, applications: *front}
  province-forestry: {title: {zh: 浙江省林业厅}, quota: *share, applications: *front}
  province-commerce: {title: {zh: 浙江省商务厅}, quota: *share, applications: *front}
  province-culture: {title: {zh: 浙江省文化厅}, quota: *share, applications: *front}
  province-health: {title: {zh: 浙江省卫生厅}, quota: *share, applications: *front}
  province-audit: {title: {zh: 浙江省审计厅}, quota: *share, applications: *front}
  province-state-assets: {title: {zh: 浙江省国有资产监督管理委员会}, quota: *share, applications: *front}
  province-statistics: {title: {zh: 浙江省统计局}, quota: *share, applications: *front}
  province-market-regulation: {title: {zh: 浙江省市场监督管理局}, quota: *share, applications: *front}
  province-quality: {title: {zh: 浙江省质量技术监督局}, quota: *share, applications: *front}
  province-food-drugs: {title: {zh: 浙江省食品药品监督管理局}, quota: *share, applications: *front}
  province-work-safety: {title: {zh: 浙江省安全生产监督管理局}, quota: *share, applications: *front}
  province-tourism: {title: {zh: 浙江省旅游局}, quota: *share, applications: *front}
  province-grain: {title: {zh: 浙江省粮食局}, quota: *share, applications: *front}
  province-prices: {title: {zh: 浙江省物价局}, quota: *share, applications: *front}
  province-civil-defence: {title: {zh: 浙江省人民防空办公室}, quota: *share, applications: *front}
  province-petitions: {title: {zh: 浙江省信访局}, quota: *share, applications: *front}
  province-archives: {title: {zh: 浙江省档案局}, quota: *share, applications: *front}
  province-sports: {title: {zh: 浙江省体育局}, quota: *share, applications: *front}
  province-foreign-affairs: {title: {zh: 浙江省外事办公室}, quota: *share, applications: *front}
  province-legislative-affairs: {title: {zh: 浙江省法制办公室}, quota: *share, applications: *front}
  province-government-services:
    title: {zh: 浙江省行政服务中心}
    quota: {vcpus: 128, ram_gb: 512, disk_gb: 20480, floating_addresses: 8}
    applications:
      exchange: {template: front-end, tier: office}
      notices: {template: public-site, tier: office, title: {zh: 政务公告, en: Notices}}
  province-offices-administration: {title: {zh: 浙江省机关事务管理局}, quota: *share, applications: *front}
  province-housing-fund: {title: {zh: 浙江省住房公积金管理中心}, quota: *share, applications: *front}
