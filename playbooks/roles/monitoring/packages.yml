---
only_with: monitoring
debian: [prometheus, prometheus-alertmanager, prometheus-blackbox-exporter, rsyslog-relp]
