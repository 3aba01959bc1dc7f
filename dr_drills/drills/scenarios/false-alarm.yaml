# Somebody fails over although the site is alive: it may cost seconds, never a row.
scenario: false-alarm
title: {zh: '误报切换', en: "A failover on a false alarm"}
meaning:
  zh: '在用中心其实正常，却被当作失效而执行快速切换：可以中断数秒，不得丢失任何已确认的写入。'
  en: "The site is alive, and the fast failover is carried out all the same. It may cost seconds and must not cost a row."
needs: [site]
recovery:
  by: plan
  decided: person
  courses:
    - {plan: failover, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
