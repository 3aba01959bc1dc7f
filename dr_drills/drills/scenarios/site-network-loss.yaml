# One active site loses every line at once: to the other sites, to the operator, to its OpenStack. Its hosts go on.
scenario: site-network-loss
title: {zh: 单中心断网, en: One active site loses its network}
meaning:
  zh: 一个在用中心的全部线路同时中断，其内部主机照常运行。仲裁租约到期后，另一中心的同步副本接管，已确认的写入不得丢失。
  en: All lines of one active site are cut at once while its hosts go on. When the lease runs out the synchronous copy at the other site takes over; no acknowledged write may be lost.
needs: [site]
faults:
  - {fault: cut, target: site}
recovery:
  by: lease
  courses:
    - {plan: failover-by-lease, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
