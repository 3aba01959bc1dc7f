---
failover_metrics: /var/lib/prometheus/node-exporter/govcloud_failover.prom
failover_files:
  - {path: /usr/local/lib/govcloud/failover_agent.py, content: "{{ lookup('ansible.builtin.file', 'failover_agent.py', rstrip=false) }}"}
  - {path: /usr/local/lib/govcloud/failover_etcd.py, content: "{{ lookup('ansible.builtin.file', 'failover_etcd.py', rstrip=false) }}"}
  - {path: /usr/local/lib/govcloud/failover_network.py, content: "{{ lookup('ansible.builtin.file', 'failover_network.py', rstrip=false) }}"}
  - {path: /usr/local/lib/govcloud/failover_policy.py, content: "{{ lookup('ansible.builtin.file', 'failover_policy.py', rstrip=false) }}"}
  - {path: /etc/govcloud/failover.json, content: "{{ lookup('ansible.builtin.template', 'failover.json.j2') }}"}
  - {path: /etc/systemd/system/govcloud-failover.service, content: "{{ lookup('ansible.builtin.template', 'failover.service.j2') }}"}
