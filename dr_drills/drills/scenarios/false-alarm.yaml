# An operator fails over although the site is healthy. Service may pause, but no data may be lost.
scenario: false-alarm
title: {zh: '误报切换', en: "Failover on a false alarm"}
meaning:
  zh: '生产中心其实正常，却被当作失效而执行快速切换：可以中断数秒，不得丢失任何已确认的写入。'
  en: "A fast failover is executed although the site is healthy. Service may pause for a few seconds, but no acknowledged write may be lost."
recovery:
  by: plan
  decided: person
  courses:
    - {plan: failover, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
