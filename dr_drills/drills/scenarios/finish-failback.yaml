# The primary is back at an active site, but the DR database or some proxies missed that.
scenario: finish-failback
title: {zh: '完成回切', en: "Finish a failback"}
meaning:
  zh: '主库已回到生产中心。将仍配置为主库的灾备数据库改为备库，并把仍指向灾备中心的数据库代理路由到生产中心。'
  en: "The primary is back at an active site. A DR database that is still configured as a primary becomes a standby, and proxies that still route to the DR site are routed to the active sites."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: finish-failback, lost: [], to: site}
expect: {outage: tier, rows: none}
hold: 10s
