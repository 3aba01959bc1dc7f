---
- name: Install and run the failover agent
  govcloud_host:
    files: "{{ failover_files }}"
    serve: {govcloud-failover: "{{ failover_files | map(attribute='path') | list }}"}
  when: failover_clusters | length > 0

- name: Stop the failover agent if no tier needs it
  govcloud_host:
    retire: [govcloud-failover]
  register: failover_retired
  when: failover_clusters | length == 0

- name: Remove the metrics of the stopped agent
  govcloud_run:
    argv: [rm, -f, "{{ failover_metrics }}"]
  changed_when: true
  when: failover_retired.changes | default([]) | length > 0
