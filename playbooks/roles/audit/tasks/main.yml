---
- name: Run the audit agent
  govcloud_host:
    files: "{{ audit_files + (audit_mount_files if audit_engine == 'postgresql' else []) }}"
    serve: "{{ ({'run-postgresql-audit.mount': []} if audit_engine == 'postgresql' else {}) | combine(audit_units) }}"
  when: audit_engine | length > 0
