---
- name: Stop the audit agent of a database that is no longer audited
  govcloud_host:
    retire: [govcloud-audit]
  when: audit_engine | length == 0

- name: Remove the stopped agent's metrics, which would raise an alert
  ansible.builtin.file: {path: /var/lib/prometheus/node-exporter/govcloud_audit.prom, state: absent}
  when: audit_engine | length == 0
