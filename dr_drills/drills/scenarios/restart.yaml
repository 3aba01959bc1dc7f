# Undoes the preparation of a takeover that never happened and left the database without a primary or a standby.
scenario: restart
title: {zh: '重新启动生产中心数据库', en: "Restart the stopped databases"}
meaning:
  zh: '为接管而停止并隔离了部分数据库，但接管并未发生。确认无人接管后解除隔离、启动所有已停止的数据库，由租约决定主库。'
  en: "Databases were stopped and fenced for a takeover that never happened. Once it is confirmed that no site took over, the fences are lifted, the databases are started, and Patroni elects the primary."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: restart, lost: [active-sites, dr-site], to: site}
expect: {outage: tier, rows: none}
hold: 10s
