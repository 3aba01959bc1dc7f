---
- name: Names, certificates and where packages come from
  ansible.builtin.import_tasks: identity.yml
  vars:
    base_first_files: "{{ base_identity_files + base_source_files + (base_index_files if base_repositories else []) }}"
# After the first task, so that the time a login takes is not taken for the clock's.
- name: Refuse a wrong clock
  ansible.builtin.import_tasks: clock.yml
- name: Install and set what every host has, measure it, and guard it from its first moment on
  govcloud_host:
    packages: [chrony, nftables, prometheus-node-exporter, sudo]
    files: "{{ base_system_files + base_fence_files + base_metrics_files }}"
    serve: {nftables: [], prometheus-node-exporter: [], govcloud-round-trips.timer: []}
    retire: "{{ [] if telemetry_monitors is defined else ['govcloud-log-shipper', 'prometheus-postgres-exporter'] }}"
  register: base_set
# Hosts that serve are patched one by one, by `govcloud deploy`.
- name: Patch a host that serves nothing yet, and report what is installed
  govcloud_run:
    argv: [/usr/local/sbin/govcloud-patch, "{{ 'first' if 'enable govcloud-round-trips.timer' in base_set.changes else 'report' }}"]
  register: base_patched
  changed_when: base_patched.stdout | length > 0
