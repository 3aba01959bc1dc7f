# The synchronous standby is lost, then the primary's site. The stale standby returns and must not be promoted.
scenario: sync-lost-then-site-lost
title: {zh: '先失同步备库再失主库', en: "The standby is lost, then the primary"}
meaning:
  zh: '同步备库所在中心先断网，主库继续确认写入（`rpo: 0s` 时须等待灾备中心）；随后主库中心断网、备库中心恢复。落后的备库必须拒绝接管，服务中断直至主库恢复，不得丢失已确认的写入。'
  en: "The synchronous standby's site is cut off and the primary continues without it, with the DR site under `rpo: 0s`. Then the primary's site is cut off and the standby's site returns. The stale standby must not be promoted: the service is down until the primary returns, and no acknowledged write is lost."
faults:
  - {fault: cut, target: other-site, lasts: 40s}
  - {fault: cut, target: site, after: 30s}
recovery: {by: none}
expect: {outage: healed, rows: none}
hold: 20s
