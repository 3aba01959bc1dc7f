# OpenStack at one site answers nobody; what it runs goes on.
scenario: api-outage
title: {zh: '云平台接口中断', en: "OpenStack at one site does not answer"}
meaning:
  zh: '一个中心的 OpenStack 接口不再应答，其上的业务应当无感。'
  en: "OpenStack at one site answers nobody any more. What runs there goes on and nobody notices."
needs: [site]
faults:
  - {fault: api-outage, target: site}
recovery: {by: none}
expect: {outage: none, rows: none}
hold: 10s
