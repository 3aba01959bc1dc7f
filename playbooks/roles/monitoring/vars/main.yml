---
monitoring_tls: {cert_file: /etc/govcloud/tls/host.crt, key_file: /etc/govcloud/tls/host.key}
monitoring_tls_client: "{{ monitoring_tls | combine({'ca_file': '/etc/govcloud/tls/ca.crt'}) }}"
monitoring_tls_mutual: "{{ monitoring_tls | combine({'client_ca_file': '/etc/govcloud/tls/ca.crt', 'client_auth_type': 'RequireAndVerifyClientCert'}) }}"
monitoring_files:
  - {path: /etc/prometheus/targets.json, content: "{{ monitoring_targets | to_nice_json }}"}
  - {path: /etc/prometheus/web.yml, content: "{{ {'tls_server_config': monitoring_tls_mutual} | to_nice_yaml }}"}
  - {path: /etc/prometheus/alertmanager/web.yml, content: "{{ {'tls_server_config': monitoring_tls_mutual} | to_nice_yaml }}"}
  - path: /etc/prometheus/alertmanager/cluster.yml
    content: "{{ {'tls_server_config': monitoring_tls_mutual, 'tls_client_config': monitoring_tls_client} | to_nice_yaml }}"
  - path: /etc/prometheus/rules/alerts.yml
    content: "{{ lookup('govcloud_template', 'alerts.yml.j2') }}"
    check: [promtool, check, rules, "%s"]
  - path: /etc/prometheus/rules/links.yml
    content: "{{ lookup('govcloud_template', 'links.yml.j2') }}"
    check: [promtool, check, rules, "%s"]
  - path: /etc/prometheus/prometheus.yml
    group: prometheus
    mode: "{{ '0640' if monitoring_remote_write else '0644' }}"
    content: "{{ lookup('govcloud_template', 'prometheus.yml.j2') }}"
    check: [promtool, check, config, "%s"]
  - path: /etc/prometheus/alertmanager/alertmanager.yml
    content: "{{ lookup('govcloud_template', 'alertmanager.yml.j2') }}"
    check: [amtool, check-config, "%s"]
  - path: /etc/govcloud/alert-relay.json
    group: prometheus
    mode: "0640"
    content: "{{ {'port': monitoring_relay_port, 'receivers': monitoring_receivers, 'secrets': receiver_secrets} | to_json }}"
  - path: /etc/systemd/system/govcloud-alert-relay.service
    content: "{{ lookup('ansible.builtin.file', 'alert-relay.service', rstrip=false) }}"
  - path: /etc/prometheus/blackbox.yml
    content: "{{ lookup('govcloud_template', 'blackbox.yml.j2') }}"
    check: [prometheus-blackbox-exporter, --config.check, "--config.file=%s"]
  - {path: /etc/prometheus/amtool-http.yml, content: "{{ {'tls_config': monitoring_tls_client} | to_nice_yaml }}"}
  - {path: /etc/prometheus/amtool.yml, content: "alertmanager.url: https://{{ monitoring_address }}:9093\nhttp.config.file: /etc/prometheus/amtool-http.yml\n"}
  - path: /etc/govcloud/log-receiver.conf
    content: "{{ lookup('govcloud_template', 'log-receiver.conf.j2') }}"
    check: [/usr/sbin/rsyslogd, -N1, -f, "%s"]
  - {path: /etc/govcloud/log-departments.json, content: "{{ monitoring_departments | to_nice_json }}"}
  - {path: /etc/govcloud/audit-trails.json, content: "{{ monitoring_audit_trails | to_nice_json }}"}
  - {path: /etc/govcloud/drill-schedules.json, content: "{{ monitoring_drills | to_nice_json }}"}
  - path: /etc/systemd/system/govcloud-drill-schedules.service
    content: "{{ lookup('ansible.builtin.file', 'drill-schedules.service', rstrip=false) }}"
  - path: /etc/systemd/system/prometheus.service.d/govcloud.conf
    content: "{{ lookup('govcloud_template', 'prometheus.conf.j2') }}"
  - path: /etc/systemd/system/prometheus-alertmanager.service.d/govcloud.conf
    content: "{{ lookup('govcloud_template', 'alertmanager.conf.j2') }}"
  - path: /etc/systemd/system/prometheus-blackbox-exporter.service.d/govcloud.conf
    content: "{{ lookup('govcloud_template', 'blackbox.conf.j2') }}"
  - path: /etc/systemd/system/govcloud-log-receiver.service
    content: "{{ lookup('ansible.builtin.file', 'log-receiver.service', rstrip=false) }}"
  - path: /etc/systemd/system/govcloud-log-upkeep.service
    content: "{{ lookup('govcloud_template', 'log-upkeep.service.j2') }}"
  - path: /etc/systemd/system/govcloud-log-upkeep.timer
    content: "{{ lookup('ansible.builtin.file', 'log-upkeep.timer', rstrip=false) }}"
