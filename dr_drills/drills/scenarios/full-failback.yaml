# The city's services are moved to the DR site in order, and all the way back.
scenario: full-failback
title: {zh: '完整回切', en: "To the DR site and all the way back"}
meaning:
  zh: '把城内业务正常迁移到灾备中心，稳定后完整迁回城内；全程不得丢失数据，任何时刻只有一侧可写。'
  en: "The city's services are moved to the DR site in order and, once that holds, all the way back. Nothing is lost and never do two sides write."
levels: [tabletop, full]
recovery:
  by: plan
  courses:
    - {plan: city-switchover, to: dr-site}
  afterwards:
    - {plan: failback, lost: [active-sites], to: site}
expect: {outage: tier, rows: none}
hold: 10s
