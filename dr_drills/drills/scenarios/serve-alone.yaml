# Lets a primary commit without a second site, at the operator's request.
scenario: serve-alone
title: {zh: '主库单独提交', en: "The primary commits alone"}
meaning:
  zh: '指定中心的主库须等待第二个中心才确认提交，而其他中心的备库已失效或过慢。经第二人批准后，主库单独确认提交，直至另一生产中心的备库恢复。'
  en: "The primary at the given site waits for a second site, but the standbys are lost or too slow. Once a second person approves, it acknowledges commits alone until the other active site's standby is back."
needs: [site]
levels: [tabletop, full]
mends: true
recovery:
  by: plan
  courses:
    - {plan: serve-alone, to: site}
expect: {outage: tier, rows: none}
hold: 10s
