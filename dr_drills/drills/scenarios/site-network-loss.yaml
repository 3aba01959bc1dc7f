# One active site loses its links to the other sites, the operator and its OpenStack API. Its hosts keep running.
scenario: site-network-loss
title: {zh: 单中心断网, en: One active site loses its network}
meaning:
  zh: 一个生产中心的全部线路同时中断，其内部主机照常运行。主库在该中心的数据库按真实故障时的方式自动切换，已确认的写入不得丢失。
  en: "All links of one active site are cut at once while its hosts keep running. A database whose primary is there fails over by itself, as in a real outage; no acknowledged write may be lost."
faults:
  - {fault: cut, target: site}
recovery:
  by: tier
  courses:
    - {plan: failover-by-lease, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
