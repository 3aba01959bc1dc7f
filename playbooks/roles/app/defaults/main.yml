---
app_port: 443
app_health_port: 8080
app_serves: true
app_request_seconds: 4
app_drain_seconds: 4
app_connections: 8
app_scans: {}
app_scans_secret: ""
