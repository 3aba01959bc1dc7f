# As site-network-loss, but nobody waits for the lease: the lost site is fenced off, then the copy is promoted.
scenario: site-network-loss-fast
title: {zh: '单中心断网（快速切换）', en: "One active site loses its network, fast failover"}
meaning:
  zh: '一个在用中心断网后，先在其余各中心的边界将其隔离并回读确认，再把租约交给同步副本；隔离之前绝不提升。'
  en: "One active site loses its network. Every other border refuses it and says so, then the lease is handed to the synchronous copy; nobody is promoted before the fence is proven."
needs: [site]
faults:
  - {fault: cut, target: site}
recovery:
  by: plan
  courses:
    - {plan: failover, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
