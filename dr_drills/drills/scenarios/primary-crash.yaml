# The primary's processes are killed once; the host keeps running and may restart them.
scenario: primary-crash
title: {zh: '主库进程崩溃', en: "The primary's processes crash"}
meaning:
  zh: '主库及其监管进程被强制终止一次，主机照常。由 systemd 就地重启，或由同步备库接管，均不得丢失已确认的写入。'
  en: "PostgreSQL and Patroni on the primary are killed once while the host keeps running. Either systemd restarts them or the synchronous standby takes over; no acknowledged write may be lost."
faults:
  - {fault: crash-database, target: primary-host}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 10s
