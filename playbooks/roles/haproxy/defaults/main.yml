---
haproxy_stats_port: 7000
# Networks that may see the status page.
haproxy_management: "{{ [base_management] + base_management_here | default([]) + telemetry_monitors | default([]) | map(attribute='address') | list }}"
haproxy_agent_port: 5999
haproxy_agent_interval_ms: 200
# How long an etcd member may take to answer before the connection to it is opened again.
haproxy_lease_seconds: 0.7
# Each port admits this many more than its servers do, so that they refuse with their own error message.
haproxy_spare_connections: 100
# The sum of the limits of all ports: a flood at one database takes nothing from another, or from the status page.
haproxy_maxconn: >-
  {% set total = namespace(n=haproxy_spare_connections) -%}
  {% for cluster in haproxy_clusters -%}
  {% set ports = 1 + cluster.city | default([0]) | length -%}
  {% set total.n = total.n + cluster.connections * ports + cluster.pool_clients | default(0) + 3 * haproxy_spare_connections -%}
  {% endfor -%}
  {{ total.n }}
haproxy_pooler_port: 6432
# A replica that lags more gets no new sessions.
haproxy_read_lag: 16MB
# The longest that HAProxy accepts: an index build is silent for hours. Keepalives find peers that are gone.
haproxy_idle: 24d
haproxy_rest_port: 8008
haproxy_postgresql_port: 5432
haproxy_wait_seconds: 60
