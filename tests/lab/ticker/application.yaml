# A tiny managed application for the tests that break one. It installs no package, so a deployment is quick.
title: {en: Ticker, zh: 计时器}
port: 8000
needs:
  db: {database: database, connections: 5}
  shared: {folder: /srv/ticker, store: objects}
program:
  files: files
  units: [ticker.service]
  start_timeout: 60s
  hooks:
    migrate: {command: [/usr/bin/python3, /opt/ticker/migrate.py]}
  jobs:
    tick: {schedule: "*:*:0/30", timeout: 20s, command: [/bin/sh, -c, "date +%s >> /var/lib/application/ticks"]}
probe:
  ready: /
  write: [{sql: "INSERT INTO marks VALUES ({mark})"}]
  read: [{sql: "SELECT mark FROM marks WHERE mark = {mark}", contains: "{mark}"}]
  cleanup: [{sql: "DELETE FROM marks WHERE mark = {mark}"}]
