# The direct links between the active sites become slow and lossy.
scenario: slow-direct-line
title: {zh: '直连线路劣化', en: "The direct links are slow and lossy"}
meaning:
  zh: '直连线路单程增加 50 毫秒并丢包 2%，提交变慢但不得切换，失败不得超出业务等级的允许。'
  en: "The direct links gain 50 ms of latency in each direction and drop 2 % of packets. Commits slow down and some time out. There must be no failover, and no outage longer than the tier allows."
faults:
  - {fault: slow-50ms, target: direct-links}
  - {fault: lossy-2pct, target: direct-links}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 30s
