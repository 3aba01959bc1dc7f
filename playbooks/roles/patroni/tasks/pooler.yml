---
# Each database host runs a PgBouncer for its local server. The proxy routes to the one on the lease holder.
- name: Run the connection pooler
  govcloud_host:
    packages: [pgbouncer]
    files: "{{ patroni_pooler_files }}"
    serve: {pgbouncer: [/etc/systemd/system/pgbouncer.service.d/govcloud.conf]}
  when: patroni_pooler | length > 0

- name: End the pooled sessions that may have logged in with a retired password
  govcloud_run:
    argv: [systemctl, restart, pgbouncer]
  changed_when: true
  when: patroni_pooler | length > 0 and patroni_end_sessions | length > 0
