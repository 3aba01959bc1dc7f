# The direct lines of the city become slow and lossy.
scenario: slow-direct-line
title: {zh: '直连线路劣化', en: "The direct lines are slow and lossy"}
meaning:
  zh: '直连线路单程增加 50 毫秒并丢包 2%，提交变慢但不得切换，失败不得超出业务等级的允许。'
  en: "The direct lines take 50 ms longer each way and lose 2 % of the packets. Commits are slow and now and then one is not in time; nothing fails over, and nobody is without service for longer than the tier allows."
faults:
  - {fault: slow-50ms, target: direct-links}
  - {fault: lossy-2pct, target: direct-links}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 30s
