# Completes an interrupted failover to the DR site that left the database without a primary.
scenario: city-failover
title: {zh: '故障切换到灾备中心', en: "Failover to the DR site"}
meaning:
  zh: '灾备中心的接管已经开始但没有完成，目前没有主库。确认生产中心数据库均已停止并已隔离，经第二人批准后由灾备中心接管；尚未送达的数据会丢失。'
  en: "A failover to the DR site was started but not finished, so there is no primary. Once the active sites' databases are confirmed off and fenced, and a second person approves, the DR site is promoted. Writes not yet replicated to it are lost."
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: city-failover, lost: [active-sites], to: dr-site}
expect: {outage: tier, rows: tier}
hold: 10s
