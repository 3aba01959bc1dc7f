# The active sites are standbys of the DR site, and the DR site is lost.
scenario: forced-failback
title: {zh: '强制回切到生产中心', en: "Forced failback to the active sites"}
meaning:
  zh: '生产中心已转为灾备中心的备库，而灾备数据库已失效，目前没有主库。确认其已停止并经第二人批准后，提升生产中心；仅存在于灾备中心的写入会丢失。'
  en: "The active sites are standbys of the DR site, whose database is lost, so there is no primary. Once it is confirmed off and a second person approves, an active site is promoted. Writes that only the DR site has are lost."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: forced-failback, lost: [dr-site], to: site}
expect: {outage: tier, rows: tier}
hold: 10s
