---
object_store_self: "{{ object_store_servers | selectattr('name', 'eq', inventory_hostname) | first }}"
object_store_peers: "{{ object_store_servers | rejectattr('name', 'eq', inventory_hostname) }}"
object_store_ports: "{{ object_store_peer_ports | combine({'proxy': 6205, 'site-proxy': 6206}) }}"
object_store_program: /opt/govcloud/object-store-program
object_store_folders:
  - {path: "{{ object_store_path }}", owner: swift, group: swift, mode: "0700", whole: true}
object_store_account_files:
  - {path: /etc/sysusers.d/govcloud-objects.conf, content: "u swift - - /nonexistent\n", run: [systemd-sysusers]}
object_store_program_files: >-
  {% set files = [] -%}
  {% for source in query('ansible.builtin.fileglob', 'objectstore/*.py') | sort -%}
  {% set text = lookup('ansible.builtin.file', source, rstrip=false) -%}
  {% set _ = files.append({'path': object_store_program ~ '/objectstore/' ~ (source | basename), 'content': text}) -%}
  {% endfor -%}
  {{ files }}
object_store_server_files: >-
  {% set files = [] -%}
  {% for server in ['account', 'container', 'object', 'proxy', 'site-proxy'] -%}
  {% set text = lookup('ansible.builtin.template', 'server.conf.j2', template_vars={'server': server}) -%}
  {% set _ = files.append({'path': '/etc/swift/' ~ server ~ '.conf', 'group': 'swift', 'mode': '0640', 'content': text}) -%}
  {% endfor -%}
  {{ files }}
object_store_settings:
  name: "{{ inventory_hostname }}"
  servers: "{{ object_store_servers }}"
  ports: "{{ object_store_ports }}"
  buckets: "{{ object_store_buckets }}"
  quotas: "{{ object_store_quotas }}"
  reserve_percent: "{{ object_store_reserve_percent }}"
  databases: "{{ object_store_databases | items2dict(key_name='name', value_name='tunnel') }}"
object_store_files:
  - {path: /etc/swift/swift.conf, content: "[swift-hash]\nswift_hash_path_suffix = {{ object_store_cluster }}\n"}
  - {path: /etc/swift/store.json, content: "{{ object_store_settings | to_nice_json }}\n"}
  - {path: /etc/swift/rsyncd.conf, content: "{{ lookup('ansible.builtin.template', 'rsyncd.conf.j2') }}"}
  - {path: /etc/swift/loopback.nft, content: "{{ lookup('ansible.builtin.template', 'loopback.nft.j2') }}"}
  - path: /etc/haproxy/haproxy.cfg
    content: "{{ lookup('ansible.builtin.template', 'haproxy.cfg.j2') }}"
    check: [/usr/sbin/haproxy, -c, -f, "%s"]
  - path: /etc/systemd/system/govcloud-objects.service
    content: "{{ lookup('ansible.builtin.template', 'govcloud-objects.service.j2') }}"
  - path: "{{ object_store_program }}/govcloud_stall.py"
    content: "{{ lookup('ansible.builtin.file', role_path ~ '/../../files/govcloud_stall.py', rstrip=false) }}"
  - path: /etc/systemd/system/govcloud-objects-watch.service
    content: "{{ lookup('ansible.builtin.template', 'govcloud-objects-watch.service.j2') }}"
object_store_units:
  govcloud-objects-watch: ["{{ object_store_program }}", /etc/swift/store.json, /etc/systemd/system/govcloud-objects-watch.service]
  haproxy: [/etc/haproxy/haproxy.cfg, /etc/govcloud/tls]
  govcloud-objects:
    - "{{ object_store_program }}"
    - /etc/swift
    - /etc/systemd/system/govcloud-objects.service
    - /opt/govcloud/object-store/requirements.sha256
