---
redis_secrets: "{{ cache_passwords[govcloud_service] }}"
redis_settings:
  address: "{{ govcloud_address }}"
  members: "{{ redis_members }}"
  ports: "{{ redis_caches | items2dict(key_name='name', value_name='port') }}"
  databases: "{{ redis_databases }}"
  passwords: "{{ redis_secrets | dict2items | selectattr('key', 'match', 'govcloud/') | items2dict }}"
redis_tls: |
  port 0
  bind {{ govcloud_address }}
  tls-cert-file /etc/govcloud/tls/host.crt
  tls-key-file /etc/govcloud/tls/host.key
  tls-ca-cert-file /etc/govcloud/tls/ca.crt
  tls-replication yes
redis_sentinel: |
  {{ redis_tls }}
  tls-port 26379
  tls-auth-clients yes
  protected-mode no
  dir /var/lib/redis
redis_files:
  - {path: /etc/sysusers.d/govcloud-redis.conf, content: "u redis - - /var/lib/redis\nm redis govcloud-tls\n", run: [systemd-sysusers]}
  - {path: /etc/govcloud/redis/settings.json, group: redis, mode: "0640", content: "{{ redis_settings | to_json }}\n"}
  - {path: /etc/systemd/system/govcloud-redis@.service, content: "{{ lookup('file', 'govcloud-redis@.service') }}\n"}
  - {path: /etc/systemd/system/govcloud-sentinel.service, content: "{{ lookup('file', 'govcloud-sentinel.service') }}\n"}
  - {path: /etc/systemd/system/govcloud-redis-agent.service, content: "{{ lookup('file', 'govcloud-redis-agent.service') }}\n"}
redis_cache_files: >-
  {% set files = [] -%}
  {% for cache in redis_caches -%}
  {% set text = lookup('govcloud_template', 'cache.conf.j2', template_vars={'cache': cache}) -%}
  {% set _ = files.append({'path': '/etc/govcloud/redis/caches/' ~ cache.name ~ '.conf', 'group': 'redis', 'mode': '0640', 'content': text}) -%}
  {% endfor -%}
  {{ files }}
redis_cache_units: >-
  {% set units = {} -%}
  {% for cache in redis_caches -%}
  {% set _ = units.update({'govcloud-redis@' ~ cache.name: ['/etc/govcloud/redis/caches/' ~ cache.name ~ '.conf', '/etc/govcloud/tls']}) -%}
  {% endfor -%}
  {{ units }}
