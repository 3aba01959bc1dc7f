# Fails over to the DR site, or completes such a failover after an interruption.
scenario: city-failover
title: {zh: '故障切换到灾备中心', en: "Failover to the DR site"}
meaning:
  zh: '生产中心均已失效，目前没有主库。确认生产中心数据库均已停止并已隔离，经第二人批准后由灾备中心接管；尚未送达的数据会丢失。'
  en: "The active sites are lost, so there is no primary. Once their databases are confirmed off and fenced, and a second person approves, the DR site is promoted. Writes not yet replicated to it are lost."
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: city-failover, lost: [active-sites], to: dr-site}
expect: {outage: tier, rows: tier}
hold: 10s
