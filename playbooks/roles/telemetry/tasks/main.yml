---
- name: Ship the systemd journal to the monitoring servers
  govcloud_host:
    packages: [rsyslog-relp]
    folders: [{path: /var/lib/govcloud-log-shipper, mode: "0700"}]
    files: "{{ telemetry_log_files }}"
    serve:
      govcloud-log-shipper: [/etc/govcloud/log-shipper.conf, /etc/systemd/system/govcloud-log-shipper.service, /etc/govcloud/tls]

# The account has no password: it logs in over the local socket only. Replicas get it from the primary.
- name: Create the exporter's database account
  govcloud_run:
    argv: [runuser, -u, postgres, --, psql, -X, -c, "{{ lookup('ansible.builtin.file', 'account.sql') }}"]
  register: telemetry_account
  until: telemetry_account is succeeded  # Patroni may be restarting the server.
  retries: 20
  delay: 3
  changed_when: "'account created' in telemetry_account.stderr"
  when: telemetry_postgresql

- name: Export the metrics of PostgreSQL
  govcloud_host:
    packages: [prometheus-postgres-exporter]
    files: "{{ telemetry_exporter_files }}"
    serve: {prometheus-postgres-exporter: "{{ telemetry_exporter_files | map(attribute='path') }}"}
  when: telemetry_postgresql
