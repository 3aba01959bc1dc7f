# A lost site is back but still fenced or not in sync: it becomes the synchronous standby again.
scenario: reprotect
title: {zh: '恢复保护', en: "Restore redundancy after a failover"}
meaning:
  zh: '指定的中心曾被判定失联，现已恢复但仍被隔离或不是同步备库。确认另一中心为主库后解除隔离，等待其重新成为同步备库。'
  en: "The given site was lost and is back, but is still fenced or not yet a synchronous standby. Once the other site is confirmed as primary, the fence is lifted and the site becomes the synchronous standby again."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
