# The service on one host hangs: it accepts connections but does not answer.
scenario: service-freeze
title: {zh: '单台主机的服务挂起', en: "The service on one host hangs"}
meaning:
  zh: '一台主机上服务的进程被挂起并保留连接。其余副本须接续服务，不得丢失已确认的写入。'
  en: "The processes of the service on one host are suspended with their connections open. The other replicas must carry on; no acknowledged write may be lost."
needs: [host]
faults:
  - {fault: freeze-service, target: host}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 10s
