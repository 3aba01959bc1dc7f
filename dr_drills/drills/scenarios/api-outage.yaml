# One site's OpenStack API is down while its servers keep running.
scenario: api-outage
title: {zh: '云平台接口中断', en: "One site's OpenStack API is down"}
meaning:
  zh: '一个中心的 OpenStack 接口不再应答，其上的业务应当无感。'
  en: "One site's OpenStack API stops responding. Its servers keep running, and clients must not notice."
needs: [site]
faults:
  - {fault: api-outage, target: site}
recovery: {by: none}
expect: {outage: none, rows: none}
hold: 10s
