# As site-network-loss, but the controller fails over, as `recover` does: it fences the site, then promotes the standby.
scenario: site-network-loss-fast
title: {zh: '单中心断网（快速切换）', en: "One active site loses its network, fast failover"}
meaning:
  zh: '一个生产中心断网后，先在其余各中心的边界将其隔离并回读确认，再把租约交给同步备库；隔离之前绝不提升。'
  en: "One active site loses its network. All other sites fence it and confirm the fence, then the lease is moved to the synchronous standby. No server is promoted before the fence is confirmed."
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
