# A site was given up and is back, but still shut out or no copy: it becomes the synchronous copy again.
scenario: reprotect
title: {zh: '恢复保护', en: "Protected again"}
meaning:
  zh: '指定的中心曾被放弃，现已恢复但仍被隔离或不是同步副本。确认另一中心为主库后解除隔离，等待其重新成为同步副本。'
  en: "The site that is named was given up and is back, but is shut out or no copy yet. Once the other site is known to lead it is let in, and becomes the synchronous copy again."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
