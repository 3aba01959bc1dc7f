# The DR links are cut ten seconds before both active sites lose power, so that there is data loss to measure.
scenario: both-active-lost
title: {zh: '两个生产中心同时失效', en: "Both active sites are lost"}
meaning:
  zh: '通往灾备中心的线路先中断 10 秒，随后两个生产中心同时断电。经第二人批准后灾备中心接管，损失逐条清点；故障撤除后完整回切到生产中心。'
  en: "The links to the DR site are cut, and ten seconds later both active sites lose power. With a second person's approval, the DR site takes over and the lost rows are counted. After healing, everything fails back to the active sites."
levels: [tabletop, full]
faults:
  - {fault: cut, target: dr-links}
  - {fault: power, target: active-sites, after: 10s}
recovery:
  by: plan
  courses:
    - {plan: city-failover, lost: [active-sites], to: dr-site}
  afterwards:
    - {plan: failback, lost: [active-sites], to: site}
expect: {outage: tier, rows: tier}
hold: 10s
