---
failover_metrics: /run/govcloud-failover/govcloud_failover.prom
failover_shared_files:
  - {path: /usr/local/lib/govcloud/failover_agent.py, content: "{{ lookup('ansible.builtin.file', 'failover_agent.py', rstrip=false) }}"}
  - {path: /usr/local/lib/govcloud/failover_etcd.py, content: "{{ lookup('ansible.builtin.file', 'failover_etcd.py', rstrip=false) }}"}
  - {path: /usr/local/lib/govcloud/failover_network.py, content: "{{ lookup('ansible.builtin.file', 'failover_network.py', rstrip=false) }}"}
  - {path: /usr/local/lib/govcloud/failover_policy.py, content: "{{ lookup('ansible.builtin.file', 'failover_policy.py', rstrip=false) }}"}
failover_agent_files:
  - {path: /etc/govcloud/failover.json, content: "{{ lookup('ansible.builtin.template', 'failover.json.j2') }}"}
  - {path: /etc/systemd/system/govcloud-failover.service, content: "{{ lookup('ansible.builtin.template', 'failover.service.j2') }}"}
failover_stall_settings: {name: "{{ inventory_hostname }}", site: "{{ govcloud_site }}", cluster: "{{ failover_stall_cluster }}"}
failover_stall_files:
  - {path: /usr/local/lib/govcloud/failover_stalls.py, content: "{{ lookup('ansible.builtin.file', 'failover_stalls.py', rstrip=false) }}"}
  - {path: /usr/local/lib/govcloud/failover_probes.py, content: "{{ lookup('ansible.builtin.file', 'failover_probes.py', rstrip=false) }}"}
  - path: /usr/local/lib/govcloud/govcloud_stall.py
    content: "{{ lookup('ansible.builtin.file', role_path ~ '/../../files/govcloud_stall.py', rstrip=false) }}"
  - {path: /etc/govcloud/stall-watch.json, content: "{{ failover_stall_settings | to_nice_json }}\n"}
  - path: /etc/systemd/system/govcloud-stall-watch.service
    content: "{{ lookup('ansible.builtin.file', 'govcloud-stall-watch.service', rstrip=false) }}"
