# One active site loses power: every process there is killed at once.
scenario: site-power-loss
title: {zh: '单中心断电', en: "One active site loses power"}
meaning:
  zh: '一个生产中心瞬间断电，所有主机与 OpenStack 同时终止。主库在该中心的数据库按真实故障时的方式自动切换，已确认的写入不得丢失。'
  en: "One active site suddenly loses power, including its hosts and OpenStack. A database whose primary is there fails over by itself, as in a real outage; no acknowledged write may be lost."
faults:
  - {fault: power, target: site}
recovery:
  by: tier
  courses:
    - {plan: failover-by-lease, lost: [site], to: other-site}
  afterwards:
    - {plan: reprotect, lost: [site], to: other-site}
expect: {outage: tier, rows: none}
hold: 10s
