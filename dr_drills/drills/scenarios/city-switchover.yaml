# Planned work in the city: its services move to the DR site and stay there, until a failback.
scenario: city-switchover
title: {zh: '计划内迁移到灾备中心', en: "A planned move to the DR site"}
meaning:
  zh: '把城内业务正常迁移到灾备中心并保持在该处，城内数据库转为跟随；写入短暂中断，不丢失数据。'
  en: "The city's services move to the DR site in order and stay there; the city's databases follow it. Writes pause for some seconds; nothing is lost."
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: city-switchover, to: dr-site}
expect: {outage: tier, rows: none}
hold: 10s
