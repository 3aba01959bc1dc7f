# The primary's processes are killed once; the host goes on and may start them again by itself.
scenario: primary-crash
title: {zh: '主库进程崩溃', en: "The primary's processes crash"}
meaning:
  zh: '主库及其监管进程被强制终止一次，主机照常。由 systemd 就地重启，或由同步副本接管，均不得丢失已确认的写入。'
  en: "The primary and what supervises it are killed once while the host goes on. They are started again in place, or the synchronous copy takes over; no acknowledged write may be lost either way."
faults:
  - {fault: crash-database, target: primary-host}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 10s
