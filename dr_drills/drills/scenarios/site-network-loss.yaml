# One active site loses its links to the other sites, the operator and its OpenStack API. Its hosts keep running.
scenario: site-network-loss
title: {zh: 单中心断网, en: One active site loses its network}
meaning:
  zh: 一个生产中心的全部线路同时中断，其内部主机照常运行。主库租约到期后，另一中心的同步备库接管，已确认的写入不得丢失。
  en: "All links of one active site are cut at once while its hosts keep running. When the lease expires, the synchronous standby at the other site takes over; no acknowledged write may be lost."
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
