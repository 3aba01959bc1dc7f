---
telemetry_log_files:
  - path: /etc/govcloud/log-shipper.conf
    content: "{{ lookup('govcloud_template', 'log-shipper.conf.j2') }}"
    check: [/usr/sbin/rsyslogd, -N1, -f, "%s"]
  - path: /etc/systemd/system/govcloud-log-shipper.service
    content: "{{ lookup('ansible.builtin.file', 'log-shipper.service', rstrip=false) }}"
    # The package's own unit would copy the journal to /var/log, where nothing rotates it.
    run: [systemctl, --no-reload, disable, rsyslog.service]
telemetry_exporter_files:
  - {path: /etc/sysusers.d/govcloud-metrics.conf, content: "u govcloud-metrics -\n", run: [systemd-sysusers]}
  - path: /etc/govcloud/postgres-queries.yml
    content: "{{ lookup('ansible.builtin.file', 'queries.yml', rstrip=false) }}"
  - path: /etc/systemd/system/prometheus-postgres-exporter.service.d/govcloud.conf
    content: "{{ lookup('govcloud_template', 'exporter.conf.j2') }}"
