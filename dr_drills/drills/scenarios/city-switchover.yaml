# For maintenance of both active sites: the primaries move to the DR site and stay there until a failback.
scenario: city-switchover
title: {zh: '计划内迁移到灾备中心', en: "Planned switchover to the DR site"}
meaning:
  zh: '把生产中心业务正常迁移到灾备中心并保持在该处，生产中心数据库转为备库；写入短暂中断，不丢失数据。'
  en: "The primaries are switched over to the DR site and stay there; the active sites' databases become its standbys. Writes pause for a few seconds, and no data is lost."
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: city-switchover, to: dr-site}
expect: {outage: tier, rows: none}
hold: 10s
