---
- name: Install and run the failover agent
  govcloud_host:
    host_package: true
    files: "{{ failover_agent_files }}"
    serve:
      govcloud-failover: [/usr/local/lib/govcloud/failover_agent.py, /etc/govcloud/failover.json, /etc/systemd/system/govcloud-failover.service]
  when: failover_clusters | length > 0

- name: Install and run the stall watch
  govcloud_host:
    host_package: true
    files: "{{ failover_stall_files }}"
    serve:
      govcloud-stall-watch:
        - /usr/local/lib/govcloud/failover_stalls.py
        - /etc/govcloud/stall-watch.json
        - /etc/systemd/system/govcloud-stall-watch.service
        - /opt/govcloud/patroni/requirements.sha256
  when: failover_stall_cluster is defined

- name: Stop the failover agent if no tier needs it
  govcloud_host:
    retire: [govcloud-failover]
  register: failover_retired
  when: failover_clusters | length == 0

- name: Remove the metrics of the stopped agent
  govcloud_run:
    argv: [rm, -f, /var/lib/prometheus/node-exporter/govcloud_failover.prom]
  changed_when: true
  when: failover_retired.changes | default([]) | length > 0
