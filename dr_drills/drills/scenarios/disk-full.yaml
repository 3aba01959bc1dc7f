# The primary's disk fills up completely.
scenario: disk-full
title: {zh: '主库磁盘写满', en: "The primary's disk is full"}
meaning:
  zh: '主库磁盘没有任何剩余空间，主库停止并释放租约，由同步备库接管。'
  en: "The primary's disk fills up completely. The primary stops and releases its lease, and the synchronous standby takes over."
faults:
  - {fault: disk-full, target: primary-host}
recovery:
  by: lease
  courses:
    - {plan: failover-by-lease, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
