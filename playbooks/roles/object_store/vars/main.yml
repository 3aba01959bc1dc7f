---
object_store_self: "{{ object_store_servers | selectattr('name', 'eq', inventory_hostname) | first }}"
object_store_peers: "{{ object_store_servers | rejectattr('name', 'eq', inventory_hostname) }}"
object_store_ports: "{{ object_store_peer_ports | combine({'proxy': 6205, 'site-proxy': 6206}) }}"
object_store_folders:
  - {path: "{{ object_store_path }}", owner: swift, group: swift, mode: "0700", whole: true}
object_store_account_files:
  - {path: /etc/sysusers.d/govcloud-objects.conf, content: "u swift - - /nonexistent\n", run: [systemd-sysusers]}
object_store_server_files: >-
  {% set files = [] -%}
  {% for server in ['account', 'container', 'object', 'proxy', 'site-proxy'] -%}
  {% set text = lookup('govcloud_template', 'server.conf.j2', template_vars={'server': server}) -%}
  {% set _ = files.append({'path': '/etc/swift/' ~ server ~ '.conf', 'group': 'swift', 'mode': '0640', 'content': text}) -%}
  {% endfor -%}
  {{ files }}
object_store_settings:
  name: "{{ inventory_hostname }}"
  servers: "{{ object_store_servers }}"
  ports: "{{ object_store_ports }}"
  path: "{{ object_store_path }}"
  reserve_percent: "{{ object_store_reserve_percent }}"
  databases: "{{ object_store_databases | items2dict(key_name='name', value_name='tunnel') }}"
object_store_accounts:
  keys: "{{ object_store_keys }}"
  buckets: "{{ object_store_buckets }}"
  quotas: "{{ object_store_quotas }}"
  history: "{{ object_store_history }}"
  folders: "{{ object_store_folder_accounts }}"
object_store_files:
  # The running servers read this file again when it changes.
  - {path: /etc/govcloud/object-accounts.json, group: swift, mode: "0640", content: "{{ object_store_accounts | to_nice_json }}\n"}
  - {path: /etc/swift/swift.conf, content: "{{ lookup('govcloud_template', 'swift.conf.j2') }}"}
  - {path: /etc/swift/store.json, content: "{{ object_store_settings | to_nice_json }}\n"}
  - {path: /etc/swift/rsyncd.conf, content: "{{ lookup('govcloud_template', 'rsyncd.conf.j2') }}"}
  - {path: /etc/swift/loopback.nft, content: "{{ lookup('govcloud_template', 'loopback.nft.j2') }}"}
  - path: /etc/haproxy/haproxy.cfg
    content: "{{ lookup('govcloud_template', 'haproxy.cfg.j2') }}"
    check: [/usr/sbin/haproxy, -c, -f, "%s"]
  - path: /etc/systemd/system/govcloud-objects.service
    content: "{{ lookup('govcloud_template', 'govcloud-objects.service.j2') }}"
  - path: /etc/systemd/system/govcloud-objects-watch.service
    content: "{{ lookup('govcloud_template', 'govcloud-objects-watch.service.j2') }}"
object_store_units:
  govcloud-objects-watch:
    - /usr/local/lib/govcloud/object_volume_watch.py
    - /etc/swift/store.json
    - /etc/systemd/system/govcloud-objects-watch.service
  haproxy: [/etc/haproxy/haproxy.cfg, /etc/govcloud/tls]
  govcloud-objects:
    - /usr/local/lib/govcloud/object_server.py
    - /etc/swift
    - /etc/systemd/system/govcloud-objects.service
    - /opt/govcloud/object-store/requirements.sha256
    - /opt/govcloud/object-store.switched
