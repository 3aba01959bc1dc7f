# Both active sites lose their power, ten seconds after the DR site's lines were cut: what is lost can be counted.
scenario: both-active-lost
title: {zh: '双在用中心同时失效', en: "Both active sites are lost"}
meaning:
  zh: '通往灾备中心的线路先中断 10 秒，随后两个在用中心同时断电。经第二人批准后灾备中心接管，损失逐条清点；故障撤除后完整回切到城内。'
  en: "The DR site's lines are cut, ten seconds later both active sites lose their power. With a second person's consent the DR site takes over and what is lost is counted row by row; afterwards all fails back to the city."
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
