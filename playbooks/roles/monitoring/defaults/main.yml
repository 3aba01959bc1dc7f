---
monitoring_audit_days: 186
monitoring_drills: []
monitoring_log_days: 186
monitoring_metric_days: 30
monitoring_relay_port: 9095
monitoring_remote_write: {}
