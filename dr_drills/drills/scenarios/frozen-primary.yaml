# The primary's host stops for a while without losing its connections, then wakes up and still believes to lead.
scenario: frozen-primary
title: {zh: '主库主机冻结', en: "The primary freezes and wakes up"}
meaning:
  zh: '主库主机的所有进程停住，连接仍在；同步副本接管后旧主库醒来，不得再确认任何写入。'
  en: "Every process of the primary's host stops with its connections open. The synchronous copy takes over; when the old primary wakes up it must not acknowledge anything."
faults:
  - {fault: freeze, target: primary-host}
recovery:
  by: lease
  courses:
    - {plan: failover-by-lease, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
