# One active site is lost and was primary: the other one takes the lease now, without waiting for it to run out.
scenario: failover
title: {zh: '切换到另一在用中心', en: "The other active site takes over"}
meaning:
  zh: '指定的在用中心已失效，且原为主库。至少两处观察点确认其失联后，先将其隔离并回读确认，再把租约交给同步副本；不丢失已确认的数据。'
  en: "The active site that is named is lost and was primary. Once two observers miss it, it is shut out, and the lease is handed to the synchronous copy; nothing that was acknowledged is lost."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: failover, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
