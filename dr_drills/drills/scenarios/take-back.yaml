# After one active site took over alone, the given site and the DR site rejoin one at a time.
scenario: take-back
title: {zh: '失效中心重新加入', en: "The lost sites rejoin"}
meaning:
  zh: '一个生产中心已独自接管，指定的中心与灾备中心仍在其 etcd 集群之外。停止其旧数据库、清除旧成员、逐个重新加入，直到恢复同步备库。'
  en: "One active site took over alone, and the given site and the DR site are not in its etcd cluster. Their old databases are kept stopped, their etcd members are wiped, and they rejoin one at a time until there is a synchronous standby again."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: take-back, lost: [site, dr-site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
