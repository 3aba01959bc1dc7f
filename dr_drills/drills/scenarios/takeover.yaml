# A take-over by one active site alone was begun and did not come to its end: it is carried out now.
scenario: takeover
title: {zh: '幸存中心接管', en: "The survivor takes over"}
meaning:
  zh: '从指定的在用中心与灾备中心接管已经开始但没有完成。证明两者均已停止并隔离，经第二人批准后由幸存中心接管。'
  en: "A take-over from the active site that is named and the DR site was begun and not finished. Once both are proven off and fenced, and a second person agreed, the survivor takes over."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: takeover, lost: [site, dr-site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
