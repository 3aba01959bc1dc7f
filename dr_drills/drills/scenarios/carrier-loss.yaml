# All links of one carrier are cut.
scenario: carrier-loss
title: {zh: '运营商故障', en: "One carrier fails"}
meaning:
  zh: '一家运营商的全部线路同时中断，业务应当无感。'
  en: "All links of one carrier are cut at once. Clients must not notice."
needs: [carrier]
faults:
  - {fault: cut, target: carrier}
recovery: {by: none}
expect: {outage: none, rows: none}
hold: 10s
