# Planned work at one active site: the primary moves to the site that is named and stays there.
scenario: switchover
title: {zh: '计划内切换', en: "A planned switchover"}
meaning:
  zh: '把主库正常切换到指定的在用中心并保持在该处；写入短暂中断，不丢失数据。'
  en: "The primary is switched in order to the active site that is named, and stays there. Writes pause for some seconds; nothing is lost."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: switchover, to: site}
expect: {outage: tier, rows: none}
hold: 10s
