# As site-network-loss, but it is refused unless a database has fast failover.
scenario: site-network-loss-unattended
title: {zh: '单中心断网（无人值守切换）', en: "One active site loses its network, unattended failover"}
meaning:
  zh: '一个生产中心断网后，其余中心的切换代理隔离主库，并把租约交给同步备库。运维终端只做测量；已确认的写入不得丢失。'
  en: "One active site loses its network. The failover agents at the other sites fence the primary and hand its lease to the synchronous standby. The controller only measures; no acknowledged write may be lost."
faults:
  - {fault: cut, target: site}
recovery: {by: agent}
expect: {outage: tier, rows: none}
hold: 10s
