# The city is led from the DR site, as a failover to it left it: everything goes back to the city.
scenario: failback
title: {zh: '从灾备中心回切到城内', en: "Back from the DR site to the city"}
meaning:
  zh: '灾备中心正在提供服务，城内未跟随或已停止。先停住城内数据库并比对历史，使其跟随灾备主库，再把主库迁回指定的中心；全程任何时刻只有一侧可写。'
  en: "The DR site serves, the city is stopped or follows nobody. Its databases are kept stopped, the histories compared, the city follows the DR primary, and the site that is named leads again. Never do two sides write."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: failback, lost: [active-sites], to: site}
expect: {outage: tier, rows: none}
hold: 10s
