# Both direct lines of the city are cut: the active sites do not see each other, the DR site sees both.
scenario: city-partition
title: {zh: '同城分区', en: "The city is partitioned"}
meaning:
  zh: '两条直连线路同时中断，两个在用中心互不可见，灾备中心仍可见双方。只能有一侧可写。'
  en: "Both direct lines are cut: the active sites do not see each other while the DR site sees both. Exactly one side stays writable."
faults:
  - {fault: cut, target: direct-links}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 20s
