# One of the two direct links between the active sites is cut.
scenario: one-line-cut
title: {zh: '一条直连线路中断', en: "One direct link is cut"}
meaning:
  zh: '两条政务直连线路中断一条，业务应当无感。'
  en: "One of the two direct links between the active sites is cut. Clients must not notice."
faults:
  - {fault: cut, target: link}
recovery: {by: none}
expect: {outage: none, rows: none}
hold: 10s
