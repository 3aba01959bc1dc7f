# The primary's host loses power; the rest of its site keeps running.
scenario: host-crash
title: {zh: '主库主机宕机', en: "The primary's host goes down"}
meaning:
  zh: '主库所在主机瞬间断电，同中心其他主机照常。数据库按真实故障时的方式自动切换。'
  en: "The primary's host suddenly loses power while the other hosts of its site keep running. The database fails over by itself, as in a real outage."
faults:
  - {fault: power, target: primary-host}
recovery:
  by: tier
  courses:
    - {plan: failover-by-lease, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
