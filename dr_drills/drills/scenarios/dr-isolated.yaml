# All links to the DR site are cut.
scenario: dr-isolated
title: {zh: '灾备中心孤立', en: "The DR site is isolated"}
meaning:
  zh: '通往灾备中心的线路全部中断，业务应当无感；恢复后灾备副本追平。'
  en: "All links between the DR site and the active sites are cut. Clients must not notice, and the DR replica catches up once the links are restored."
faults:
  - {fault: cut, target: dr-links}
recovery: {by: none}
expect: {outage: none, rows: none}
hold: 10s
