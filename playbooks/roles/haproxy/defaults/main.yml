---
haproxy_stats_port: 7000
# Networks that may see the status page.
haproxy_management: "{{ [base_management] + base_management_here | default([]) + telemetry_monitors | default([]) | map(attribute='address') | list }}"
haproxy_agent_port: 5999
haproxy_agent_interval_ms: 200
# How long an etcd member may take to answer before the connection to it is opened again.
haproxy_lease_seconds: 0.7
haproxy_maxconn: 2000
# A replica that lags more gets no new sessions.
haproxy_read_lag: 16MB
# The longest that HAProxy accepts: an index build is silent for hours. Keepalives find peers that are gone.
haproxy_idle: 24d
haproxy_rest_port: 8008
haproxy_postgresql_port: 5432
haproxy_wait_seconds: 60
