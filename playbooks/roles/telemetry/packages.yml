---
only_with: monitoring
debian: [prometheus-postgres-exporter, rsyslog-relp]
