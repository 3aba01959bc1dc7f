---
- name: Start Patroni
  govcloud_host:
    serve: {patroni: [], govcloud-catchup.timer: []}

- name: Wait for the cluster, then apply its settings and create its databases
  govcloud_run:
    argv: [/usr/bin/python3, /usr/local/lib/govcloud/patroni_node.py, settle, "--wait={{ patroni_wait_seconds }}"]
    job: patroni-settle
    stall: "{{ patroni_stall_seconds }}"
  register: patroni_settled
  changed_when: "'changed' in patroni_settled.stdout"
