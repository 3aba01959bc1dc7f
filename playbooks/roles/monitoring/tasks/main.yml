---
- name: Install and configure Prometheus, Alertmanager and the log receiver
  govcloud_host:
    host_package: true
    packages: [prometheus, prometheus-alertmanager, prometheus-blackbox-exporter, rsyslog-relp]
    folders:
      - {path: /var/lib/monitoring}
      - {path: /var/lib/monitoring/metrics, owner: prometheus, group: prometheus, mode: "0750", whole: true}
      - {path: /var/lib/monitoring/alerts, owner: prometheus, group: prometheus, mode: "0750", whole: true}
      - {path: /var/lib/monitoring/logs, group: systemd-journal, mode: "2750", whole: true}
      - {path: /var/lib/monitoring/audit, group: systemd-journal, mode: "2750", whole: true}
      - {path: /etc/prometheus/rules}
      - {path: /var/lib/govcloud-log-receiver, mode: "0700"}
    files: "{{ monitoring_files }}"

- name: Start or restart the monitoring services, one server at a time
  govcloud_host:
    serve:
      prometheus-blackbox-exporter: [/etc/prometheus/blackbox.yml, /etc/systemd/system/prometheus-blackbox-exporter.service.d]
      govcloud-alert-relay: [/etc/govcloud/alert-relay.json, /etc/systemd/system/govcloud-alert-relay.service, /usr/local/lib/govcloud/alert_relay.py]
      prometheus-alertmanager: [/etc/prometheus/alertmanager, /etc/systemd/system/prometheus-alertmanager.service.d, /etc/govcloud/tls]
      prometheus: [/etc/prometheus/prometheus.yml, /etc/prometheus/rules, /etc/systemd/system/prometheus.service.d, /etc/govcloud/tls]
      govcloud-log-receiver:
        - /etc/govcloud/log-receiver.conf
        - /etc/govcloud/audit-trails.json
        - /etc/systemd/system/govcloud-log-receiver.service
        - /usr/local/lib/govcloud/audit_store.py
        - /etc/govcloud/tls
      govcloud-log-upkeep.timer: []
      govcloud-drill-schedules: [/etc/govcloud/drill-schedules.json, /usr/local/lib/govcloud/drill_schedules.py]
  throttle: 1
