# Completes an interrupted takeover by a single active site.
scenario: takeover
title: {zh: '幸存中心接管', en: "The surviving site takes over"}
meaning:
  zh: '从指定的生产中心与灾备中心接管已经开始但没有完成。确认两者均已停止并隔离，经第二人批准后由幸存中心接管。'
  en: "A takeover after the loss of the given active site and the DR site was started but not finished. Once both are confirmed off and fenced, and a second person approves, the surviving site takes over."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: takeover, lost: [site, dr-site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
