---
- name: Install HAProxy
  govcloud_host:
    packages: [haproxy]

- name: Write the agent and the settings of both, and run them, one proxy at a time
  govcloud_host:
    files: "{{ haproxy_files }}"
    serve: {govcloud-lease-agent: [], haproxy: []}
  throttle: 1

- name: Prove that writes have exactly one way
  govcloud_run:
    argv: [/usr/bin/python3, /usr/local/lib/govcloud/lease_agent.py, /etc/govcloud/lease-agent.json, "--prove={{ haproxy_wait_seconds }}"]
  changed_when: false
