# One active site took over alone: the site that is named and the DR site are taken back, one after the other.
scenario: take-back
title: {zh: '接回失效中心', en: "The lost sites are taken back"}
meaning:
  zh: '一个在用中心已独自接管，指定的中心与灾备中心仍在其仲裁之外。停住其旧数据库、清除旧成员、逐个接回，直到恢复同步副本。'
  en: "One active site took over alone; the site that is named and the DR site are outside its store. Their old databases are kept stopped, their old members wiped, they join one by one, until there is a synchronous copy."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: take-back, lost: [site, dr-site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
