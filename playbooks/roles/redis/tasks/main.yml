---
# redis-tools has the server's program, without the service that the package redis-server would start.
- name: Install Redis and its settings
  govcloud_host:
    host_package: true
    packages: [python3-redis, redis-tools]
    files: "{{ redis_files + redis_cache_files }}"
    exact: [/etc/govcloud/redis/caches]
- name: Start or restart Sentinel and the agent, one host at a time
  govcloud_host:
    folders: [{path: /var/lib/redis, owner: redis, group: redis, mode: "0700", whole: true}]
    files:
      # Sentinel keeps its state in this file.
      - {path: /var/lib/redis/sentinel.conf, owner: redis, group: redis, mode: "0600", once: true, content: "{{ redis_sentinel }}"}
    serve:
      govcloud-sentinel: [/etc/govcloud/tls]
      govcloud-redis-agent: [/usr/local/lib/govcloud/redis_agent.py, /etc/govcloud/redis/settings.json]
  throttle: 1
# The agents come first, because they bring a new password to the servers that are still running.
- name: Start or restart the caches, one host at a time
  govcloud_host:
    serve: "{{ redis_cache_units }}"
  throttle: 1
