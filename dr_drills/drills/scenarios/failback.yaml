# Moves the primaries back to the active sites after a failover or switchover to the DR site.
scenario: failback
title: {zh: '从灾备中心回切到生产中心', en: "Failback from the DR site"}
meaning:
  zh: '灾备中心正在提供服务，生产中心未跟随或已停止。先停止生产中心数据库并比对时间线，使其跟随灾备主库，再把主库迁回指定的中心；全程任何时刻只有一侧可写。'
  en: "The DR site is primary, and the active sites are stopped or not replicating. Their databases are kept stopped while the timelines are compared, then replicate from the DR site, and finally the given site becomes primary. Only one side accepts writes at any time."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: failback, lost: [active-sites], to: site}
expect: {outage: tier, rows: none}
hold: 10s
