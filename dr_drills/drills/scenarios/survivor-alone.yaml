# One active site and the DR site lose power: the survivor has no etcd quorum and must not accept writes by itself.
scenario: survivor-alone
title: {zh: '单中心幸存', en: "Only one active site survives"}
meaning:
  zh: '一个生产中心与灾备中心同时断电，幸存中心失去多数派、不得自行写入。确认两者均已停止并经第二人批准后，幸存中心接管；故障撤除后逐个重新加入。'
  en: "One active site and the DR site lose power. The surviving site has no etcd quorum and accepts no writes until both are confirmed off and a second person approves. It then takes over, and both sites rejoin after healing."
levels: [tabletop, full]
faults:
  - {fault: power, target: site}
  - {fault: power, target: dr-site}
recovery:
  by: plan
  courses:
    - {plan: takeover, lost: [site, dr-site], to: other-site}
  afterwards:
    - {plan: take-back, lost: [site, dr-site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
