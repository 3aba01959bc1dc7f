# The primary is killed and comes back with a clock that is an hour ahead, later with the right one.
scenario: clock-step
title: {zh: '主库时钟跳变', en: "The primary's clock steps"}
meaning:
  zh: '主库被终止后以快一小时的时钟重启，随后恢复。谁为主库只由租约决定，与时钟无关：不得出现双主写入，不得丢失已确认的写入。'
  en: "The primary is killed and comes back with a clock one hour ahead, later with the right one. The lease decides who leads, not the clock: never two that write, and no acknowledged write lost."
faults:
  - {fault: clock-step, target: primary-host}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 10s
