# The primary's host is suspended with its connections open, then resumes and still considers itself primary.
scenario: frozen-primary
title: {zh: '主库主机冻结', en: "The primary freezes and resumes"}
meaning:
  zh: '主库主机的所有进程被挂起，连接仍在；同步备库接管后旧主库恢复运行，不得再确认任何写入。'
  en: "Every process on the primary's host is suspended with its connections open. The synchronous standby takes over. When the old primary resumes, it must not acknowledge any write."
faults:
  - {fault: freeze, target: primary-host}
recovery:
  by: lease
  courses:
    - {plan: failover-by-lease, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
