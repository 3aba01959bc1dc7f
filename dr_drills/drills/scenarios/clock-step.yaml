# The primary is restarted with its clock one hour ahead, and later with the correct time.
scenario: clock-step
title: {zh: '主库时钟跳变', en: "The primary's clock jumps"}
meaning:
  zh: '主库被终止后以快一小时的时钟重启，随后恢复。谁为主库只由租约决定，与时钟无关：不得出现双主写入，不得丢失已确认的写入。'
  en: "The primary is killed and restarted with its clock one hour ahead, and later with the correct time. The leader lease, not the clock, decides which server is primary: there must be no split-brain and no loss of acknowledged writes."
faults:
  - {fault: clock-step, target: primary-host}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 10s
