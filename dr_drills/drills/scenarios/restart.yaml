# Databases were stopped, and sites shut out, for a take-over that never came: nobody leads, or without a copy.
scenario: restart
title: {zh: '重新启动城内数据库', en: "The stopped databases start again"}
meaning:
  zh: '为接管而停止并隔离了部分数据库，但接管并未发生。确认无人接管后解除隔离、启动所有已停止的数据库，由租约决定主库。'
  en: "Databases were stopped and shut out for a take-over that never came. Once it is known that nobody took over they are let in and started, and the lease decides who leads."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: restart, lost: [active-sites, dr-site], to: site}
expect: {outage: tier, rows: none}
hold: 10s
