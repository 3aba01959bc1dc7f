# The last resort when the only server with every acknowledged write does not come back.
scenario: forced-failover
title: {zh: '强制切换到数据落后的备库', en: "Forced failover to an outdated standby"}
meaning:
  zh: '目前没有主库，且只有指定中心的数据库存有全部已确认的写入。确认其已停止并经第二人批准后，提升另一生产中心的备库；该备库没有的写入会丢失。'
  en: "There is no primary, and only the given site's database has every acknowledged write. Once it is confirmed off and a second person approves, the standby at the other active site is promoted. Writes that this standby lacks are lost."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: forced-failover, lost: [site], to: other-site}
expect: {outage: tier, rows: tier}
hold: 10s
