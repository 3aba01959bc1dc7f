---
- name: Install HAProxy
  govcloud_host:
    host_package: true
    packages: [haproxy]

- name: Configure and run HAProxy and the lease agent, one proxy at a time
  govcloud_host:
    files: "{{ haproxy_files }}"
    serve:
      govcloud-lease-agent: [/usr/local/lib/govcloud/lease_agent.py, /etc/govcloud/lease-agent.json, /etc/systemd/system/govcloud-lease-agent.service]
      haproxy: []
  throttle: 1

- name: Verify that writes are routed to exactly one server
  govcloud_run:
    argv: [/usr/bin/python3, /usr/local/lib/govcloud/lease_agent.py, /etc/govcloud/lease-agent.json, "--prove={{ haproxy_wait_seconds }}"]
  changed_when: false
