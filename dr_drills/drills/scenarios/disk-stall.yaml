# The primary still answers and renews its lease, but cannot commit. The controller only measures.
scenario: disk-stall
title: {zh: '主库数据卷停滞（无人值守切换）', en: "The primary's volume stalls, unattended failover"}
meaning:
  zh: '主库的数据卷不再完成写入，主机仍有应答。该主机上的停滞监视把租约交给同步备库。运维终端只做测量；已确认的写入不得丢失。'
  en: "The primary's data volume stops completing writes while its host still answers. The stall watch on that host hands the lease to the synchronous standby. The controller only measures; no acknowledged write may be lost."
faults:
  - {fault: disk-stall, target: primary-host}
recovery: {by: agent}
expect: {outage: tier, rows: none}
hold: 10s
