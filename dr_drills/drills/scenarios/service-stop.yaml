# The service on one host is stopped, whatever its kind.
scenario: service-stop
title: {zh: '单台主机的服务停止', en: "The service on one host stops"}
meaning:
  zh: '一台主机上的服务正常停止，主机照常运行。其余副本须接续服务，不得丢失已确认的写入。'
  en: "The service on one host is shut down cleanly while the host keeps running. The other replicas must carry on; no acknowledged write may be lost."
needs: [host]
faults:
  - {fault: stop-service, target: host}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 10s
