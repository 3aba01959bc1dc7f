# The primary's host loses power; the rest of its site keeps running.
scenario: host-crash
title: {zh: '主库主机宕机', en: "The primary's host goes down"}
meaning:
  zh: '主库所在主机瞬间断电，同中心其他主机照常。租约到期后同步备库接管。'
  en: "The primary's host suddenly loses power while the other hosts of its site keep running. When the lease expires, the synchronous standby takes over."
faults:
  - {fault: power, target: primary-host}
recovery:
  by: lease
  courses:
    - {plan: failover-by-lease, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
