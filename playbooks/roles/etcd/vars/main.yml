---
etcd_look: "{{ etcd_found.stdout | from_json }}"
etcd_files:
  - {path: /etc/govcloud/etcd-ca.crt, content: "{{ etcd_ca }}"}
  - {path: /usr/local/lib/govcloud/etcd_member.py, mode: "0755", content: "{{ lookup('ansible.builtin.file', 'etcd_member.py', rstrip=false) }}"}
  - {path: /usr/local/sbin/etcdctl, mode: "0755", content: "{{ lookup('ansible.builtin.template', 'etcdctl.j2') }}"}
  - {path: /etc/govcloud/etcd.json, content: "{{ lookup('ansible.builtin.template', 'etcd.json.j2') }}"}
  - {path: /etc/default/etcd, content: "{{ lookup('ansible.builtin.template', 'etcd.env.j2') }}"}
  - {path: /etc/systemd/system/etcd.service.d/govcloud.conf, content: "{{ lookup('ansible.builtin.template', 'etcd.conf.j2') }}"}
