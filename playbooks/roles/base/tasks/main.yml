---
- name: Configure names, certificates and package sources
  ansible.builtin.import_tasks: identity.yml
  vars:
    base_first_files: "{{ base_identity_files + base_log_files + base_source_files + (base_index_files if base_repositories else []) }}"
- name: Install and configure the base packages, metrics and firewall
  govcloud_host:
    # The exporter reads the units' states over D-Bus, which a minimal image lacks.
    # The log shipper is configured last. Installing it then, on all hosts at once, could stall running databases.
    packages: "{{ ['chrony', 'dbus', 'nftables', 'prometheus-node-exporter', 'sudo'] + (['rsyslog-relp'] if telemetry_monitors is defined else []) }}"
    files: "{{ base_system_files + base_fence_files + base_metrics_files }}"
    serve: {nftables: [], dbus.socket: [], prometheus-node-exporter: [], govcloud-round-trips.timer: []}
    retire: "{{ [] if telemetry_monitors is defined else ['govcloud-log-shipper', 'prometheus-postgres-exporter'] }}"
  register: base_set
# `govcloud deploy` patches hosts that already run services, one at a time.
- name: Patch a host that has no services yet, and export its patch level
  govcloud_run:
    argv: [/usr/local/sbin/govcloud-patch, "{{ 'first' if 'enable govcloud-round-trips.timer' in base_set.changes else 'report' }}"]
  register: base_patched
  changed_when: base_patched.stdout | length > 0
