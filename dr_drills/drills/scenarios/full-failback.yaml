# A planned switchover to the DR site, followed by a failback.
scenario: full-failback
title: {zh: '完整回切', en: "Switchover to the DR site and failback"}
meaning:
  zh: '把生产中心业务正常迁移到灾备中心，稳定后完整迁回生产中心；全程不得丢失数据，任何时刻只有一侧可写。'
  en: "The primaries are switched over to the DR site and, once service is stable, back to the active sites. No data may be lost, and only one side accepts writes at any time."
levels: [tabletop, full]
recovery:
  by: plan
  courses:
    - {plan: city-switchover, to: dr-site}
  afterwards:
    - {plan: failback, lost: [active-sites], to: site}
expect: {outage: tier, rows: none}
hold: 10s
