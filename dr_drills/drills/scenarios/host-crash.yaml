# The host of the primary loses its power; everything else at its site goes on.
scenario: host-crash
title: {zh: '主库主机宕机', en: "The primary's host goes down"}
meaning:
  zh: '主库所在主机瞬间断电，同中心其他主机照常。租约到期后同步副本接管。'
  en: "The host of the primary loses its power at once, other hosts of its site go on. When the lease runs out the synchronous copy takes over."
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
