---
- name: Install and run the failover agent
  govcloud_host:
    files: "{{ failover_files }}"
    serve: {govcloud-failover: "{{ failover_files | map(attribute='path') | list }}"}
  vars:
    failover_files: "{{ failover_shared_files + failover_agent_files }}"
  when: failover_clusters | length > 0

- name: Install and run the stall watch
  govcloud_host:
    files: "{{ failover_files }}"
    serve: {govcloud-stall-watch: "{{ failover_files | map(attribute='path') | list }}"}
  vars:
    failover_files: "{{ failover_shared_files + failover_stall_files }}"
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
