# Lets a single active site take over, or completes such a takeover after an interruption.
scenario: takeover
title: {zh: '幸存中心接管', en: "The surviving site takes over"}
meaning:
  zh: '指定的生产中心与灾备中心均已失效。确认两者均已停止并隔离，经第二人批准后由幸存中心接管。'
  en: "The given active site and the DR site are lost. Once both are confirmed off and fenced, and a second person approves, the surviving site takes over."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: takeover, lost: [site, dr-site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
