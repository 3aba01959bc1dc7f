# The last resort when the only server with every acknowledged write does not come back.
scenario: forced-failover
title: {zh: '强制切换到幸存的副本', en: "Forced failover to a surviving copy"}
meaning:
  zh: '目前没有主库，也无法自动选出。确认该数据库的其他候选服务器均已停止并经第二人批准后，提升所选的副本；该副本没有的写入会丢失。'
  en: "There is no primary, and none can be elected. Once the database's other candidates are confirmed off and a second person approves, the chosen copy is promoted. Writes that this copy lacks are lost."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: forced-failover, lost: [site], to: other-site}
expect: {outage: tier, rows: tier}
hold: 10s
