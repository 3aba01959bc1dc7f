# Both direct links are cut: the active sites cannot reach each other, but the DR site reaches both.
scenario: city-partition
title: {zh: '同城分区', en: "Network partition between the active sites"}
meaning:
  zh: '两条直连线路同时中断，两个生产中心互不可见，灾备中心仍可见双方。只能有一侧可写。'
  en: "Both direct links are cut, so the active sites cannot reach each other while the DR site reaches both. Exactly one side must stay writable."
faults:
  - {fault: cut, target: direct-links}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 20s
