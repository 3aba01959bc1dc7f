# One active site and the DR site lose their power: the survivor has no majority and must not write by itself.
scenario: survivor-alone
title: {zh: '单中心幸存', en: "One active site survives alone"}
meaning:
  zh: '一个在用中心与灾备中心同时断电，幸存中心失去多数派、不得自行写入。证明两者均已停止并经第二人批准后，幸存中心接管；故障撤除后逐个接回。'
  en: "One active site and the DR site lose their power. The survivor has no majority and writes nothing until both are proven off and a second person agreed; then it takes over, and takes both back afterwards."
needs: [site]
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
