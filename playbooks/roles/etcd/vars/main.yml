---
etcd_look: "{{ etcd_found.stdout | from_json }}"
etcd_files:
  - {path: /etc/govcloud/etcd-ca.crt, content: "{{ etcd_ca }}"}
  - {path: /usr/local/sbin/etcdctl, mode: "0755", content: "{{ lookup('govcloud_template', 'etcdctl.j2') }}"}
  - {path: /etc/govcloud/etcd.json, content: "{{ lookup('govcloud_template', 'etcd.json.j2') }}"}
  - {path: /etc/default/etcd, content: "{{ lookup('govcloud_template', 'etcd.env.j2') }}"}
  - {path: /etc/systemd/system/etcd.service.d/govcloud.conf, content: "{{ lookup('govcloud_template', 'etcd.conf.j2') }}"}
  - {path: /etc/systemd/system/govcloud-etcd-watch.service, content: "{{ lookup('ansible.builtin.file', 'govcloud-etcd-watch.service', rstrip=false) }}"}
etcd_filter_metrics: /var/lib/prometheus/node-exporter/govcloud_etcd_filter.prom
etcd_filter_files:
  - {path: /etc/systemd/system/govcloud-etcd-filter.service, content: "{{ lookup('govcloud_template', 'etcd-filter.service.j2') }}"}
  - {path: /etc/govcloud/etcd-filter.json, content: "{{ lookup('govcloud_template', 'etcd-filter.json.j2') }}"}
  - path: /etc/govcloud/etcd-filter.nft
    content: "{{ lookup('govcloud_template', 'etcd-filter.nft.j2') }}"
    check: [/usr/sbin/nft, -c, -f, "%s"]
    run: [systemctl, try-reload-or-restart, govcloud-etcd-filter]
