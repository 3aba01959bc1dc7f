# A planned switchover to the other active site, and back again.
scenario: switchover-and-back
title: {zh: '计划内切换与回切', en: "Planned switchover and back"}
meaning:
  zh: '把主库正常切换到另一生产中心，稳定后再切回。'
  en: "The primary is switched over to the other active site and, once service is stable, back again."
recovery:
  by: plan
  courses:
    - {plan: switchover, to: other-site}
  afterwards:
    - {plan: switchover, to: site}
expect: {outage: tier, rows: none}
hold: 10s
