# One server is shut down. On production this goes through Nova and does not expire without the controller.
scenario: server-stop
title: {zh: '云服务器关机', en: "One server is shut down"}
meaning:
  zh: '一台云服务器正常关机，随后经 Nova 重新启动。其余副本须接续服务，不得丢失已确认的写入。控制机失效时，云服务器保持关机，直到执行 drill heal。'
  en: "One server is shut down cleanly and later started through Nova. The other replicas must carry on; no acknowledged write may be lost. If the controller dies, the server stays off until drill heal is run."
needs: [host]
faults:
  - {fault: stop-server, target: host}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 10s
