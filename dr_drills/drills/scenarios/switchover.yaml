# For maintenance of one active site: the primary moves to the given site and stays there.
scenario: switchover
title: {zh: '计划内切换', en: "Planned switchover"}
meaning:
  zh: '把主库正常切换到指定的生产中心并保持在该处；写入短暂中断，不丢失数据。'
  en: "The primary is switched over to the given active site and stays there. Writes pause for a few seconds, and no data is lost."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: switchover, to: site}
expect: {outage: tier, rows: none}
hold: 10s
