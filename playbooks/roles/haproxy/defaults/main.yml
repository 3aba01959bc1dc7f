---
haproxy_stats_port: 7000
# Networks that may see the status page.
haproxy_management: "{{ [base_management] + base_management_here | default([]) + telemetry_monitors | default([]) | map(attribute='address') | list }}"
haproxy_agent_port: 5999
haproxy_agent_interval_ms: 500
# How long one member of the store may take to say who leads before the next is asked.
haproxy_lease_seconds: 0.7
haproxy_maxconn: 2000
# A replica that lags more is not read from.
haproxy_read_lag: 16MB
haproxy_idle: 1h
haproxy_rest_port: 8008
haproxy_postgresql_port: 5432
haproxy_wait_seconds: 60
