# The synchronous copy is lost, then the primary's site, then only the old copy comes back: it must refuse to lead.
scenario: sync-lost-then-site-lost
title: {zh: '先失同步副本再失主库', en: "The copy is lost, then the primary"}
meaning:
  zh: '同步副本所在中心先断网，主库独自确认写入；随后主库中心断网、副本中心恢复。落后的副本必须拒绝接管，服务中断直至主库恢复，不得丢失已确认的写入。'
  en: "The site of the synchronous copy is cut off and the primary goes on alone; then the primary's site is cut off and the copy's comes back. The stale copy must refuse to lead; the service is out until the primary is back and no acknowledged write is lost."
faults:
  - {fault: cut, target: other-site, lasts: 40s}
  - {fault: cut, target: site, after: 30s}
recovery: {by: none}
expect: {outage: healed, rows: none}
hold: 20s
