# The primary's site is lost: the other active site takes the lease without waiting for it to expire.
scenario: failover
title: {zh: '切换到另一生产中心', en: "Failover to the other active site"}
meaning:
  zh: '指定的生产中心已失效，且原为主库。至少两处观察点确认其失联后，先将其隔离并回读确认，再把租约交给同步备库；不丢失已确认的数据。'
  en: "The given active site had the primary and is lost. Once two observers confirm that it is unreachable, it is fenced and the lease is moved to the synchronous standby. No acknowledged write is lost."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: failover, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
