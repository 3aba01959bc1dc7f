# A take-over by the DR site was begun and did not come to its end, so that nobody leads: it is carried out now.
scenario: city-failover
title: {zh: '灾备中心接管城市', en: "The DR site takes over from the city"}
meaning:
  zh: '灾备中心的接管已经开始但没有完成，目前无人主导。证明城内数据库均已停止并在边界隔离，经第二人批准后由灾备中心接管；尚未送达的数据会丢失。'
  en: "A take-over by the DR site was begun and not finished, so that nobody leads. Once the city's databases are proven off and fenced, and a second person agreed, the DR site takes over; what had not been sent there is lost."
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: city-failover, lost: [active-sites], to: dr-site}
expect: {outage: tier, rows: tier}
hold: 10s
