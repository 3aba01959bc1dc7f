# One host loses its network while its services keep running.
scenario: host-network-loss
title: {zh: '单台主机断网', en: "One host loses its network"}
meaning:
  zh: '一台主机与所有其他主机及客户端断开，其服务照常运行。其余副本须接续服务，不得丢失已确认的写入。'
  en: "One host is cut off from all other hosts and from clients while its services keep running. The other replicas must carry on; no acknowledged write may be lost."
needs: [host]
faults:
  - {fault: cut, target: host}
recovery: {by: none}
expect: {outage: tier, rows: none}
hold: 10s
