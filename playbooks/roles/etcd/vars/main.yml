---
etcd_look: "{{ etcd_found.stdout | from_json }}"
etcd_files:
  - {path: /etc/govcloud/etcd-ca.crt, content: "{{ etcd_ca }}"}
  - {path: /usr/local/lib/govcloud/etcd_member.py, mode: "0755", content: "{{ lookup('ansible.builtin.file', 'etcd_member.py', rstrip=false) }}"}
  - {path: /usr/local/sbin/etcdctl, mode: "0755", content: "{{ lookup('ansible.builtin.template', 'etcdctl.j2') }}"}
  - {path: /etc/govcloud/etcd.json, content: "{{ lookup('ansible.builtin.template', 'etcd.json.j2') }}"}
  - {path: /etc/default/etcd, content: "{{ lookup('ansible.builtin.template', 'etcd.env.j2') }}"}
  - {path: /etc/systemd/system/etcd.service.d/govcloud.conf, content: "{{ lookup('ansible.builtin.template', 'etcd.conf.j2') }}"}
etcd_filter_metrics: /var/lib/prometheus/node-exporter/govcloud_etcd_filter.prom
# A change to one of these restarts the access filter.
etcd_filter_program:
  - {path: /usr/local/lib/govcloud/etcd_filter.py, content: "{{ lookup('ansible.builtin.file', 'etcd_filter.py', rstrip=false) }}"}
  - {path: /usr/local/lib/govcloud/etcd_permissions.py, content: "{{ lookup('ansible.builtin.file', 'etcd_permissions.py', rstrip=false) }}"}
  - {path: /etc/systemd/system/govcloud-etcd-filter.service, content: "{{ lookup('ansible.builtin.template', 'etcd-filter.service.j2') }}"}
# A change to these closes no connection: the filter reads its accounts again by itself.
etcd_filter_settings:
  - {path: /etc/govcloud/etcd-filter.json, content: "{{ lookup('ansible.builtin.template', 'etcd-filter.json.j2') }}"}
  - path: /etc/govcloud/etcd-filter.nft
    content: "{{ lookup('ansible.builtin.template', 'etcd-filter.nft.j2') }}"
    check: [/usr/sbin/nft, -c, -f, "%s"]
    run: [systemctl, try-reload-or-restart, govcloud-etcd-filter]
etcd_watch_files:
  - path: /usr/local/lib/govcloud/govcloud_stall.py
    content: "{{ lookup('ansible.builtin.file', role_path ~ '/../../files/govcloud_stall.py', rstrip=false) }}"
  - {path: /usr/local/lib/govcloud/etcd_watch.py, content: "{{ lookup('ansible.builtin.file', 'etcd_watch.py', rstrip=false) }}"}
  - {path: /etc/systemd/system/govcloud-etcd-watch.service, content: "{{ lookup('ansible.builtin.file', 'govcloud-etcd-watch.service', rstrip=false) }}"}
