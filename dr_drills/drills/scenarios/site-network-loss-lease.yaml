# As site-network-loss, but the failover agents are held back, to rehearse what happens when they cannot act.
scenario: site-network-loss-lease
title: {zh: '单中心断网（租约到期切换）', en: "One active site loses its network, failover by lease expiry"}
meaning:
  zh: '一个生产中心断网，且切换代理暂不动作。主库租约到期后，另一中心的同步备库接管，已确认的写入不得丢失。'
  en: "One active site loses its network, and the failover agents are held back. When the lease expires, the synchronous standby at the other site takes over; no acknowledged write may be lost."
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
