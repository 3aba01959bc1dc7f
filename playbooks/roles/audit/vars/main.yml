---
audit_files:
  - {path: /etc/govcloud/audit-owners.json, content: "{{ audit_owners | to_json }}\n"}
  - {path: /etc/systemd/system/govcloud-audit.service, content: "{{ lookup('govcloud_template', 'audit.service.j2') }}"}
audit_mount_files:
  - path: /etc/systemd/system/run-postgresql-audit.mount
    content: "{{ lookup('ansible.builtin.file', 'run-postgresql-audit.mount') }}\n"
audit_units:
  govcloud-audit: ["/usr/local/lib/govcloud/audit_{{ audit_engine }}.py", /etc/govcloud/audit-owners.json, /etc/systemd/system/govcloud-audit.service]
