---
failover_metrics: /run/govcloud-failover/govcloud_failover.prom
failover_agent_files:
  - {path: /etc/govcloud/failover.json, content: "{{ lookup('govcloud_template', 'failover.json.j2') }}"}
  - {path: /etc/systemd/system/govcloud-failover.service, content: "{{ lookup('govcloud_template', 'failover.service.j2') }}"}
failover_stall_settings: {name: "{{ inventory_hostname }}", site: "{{ govcloud_site }}", cluster: "{{ failover_stall_cluster }}"}
failover_stall_files:
  - {path: /etc/govcloud/stall-watch.json, content: "{{ failover_stall_settings | to_nice_json }}\n"}
  - path: /etc/systemd/system/govcloud-stall-watch.service
    content: "{{ lookup('ansible.builtin.file', 'govcloud-stall-watch.service', rstrip=false) }}"
