---
haproxy_files:
  # By default, traffic is routed to the cluster in the active sites.
  - {path: /etc/govcloud/route, content: "city\n", once: true}
  - path: /etc/govcloud/lease-agent.json
    content: "{{ lookup('govcloud_template', 'lease-agent.json.j2') }}"
  - path: /etc/systemd/system/govcloud-lease-agent.service
    content: "{{ lookup('govcloud_template', 'lease-agent.service.j2') }}"
  - path: /etc/haproxy/haproxy.cfg
    content: "{{ lookup('govcloud_template', 'haproxy.cfg.j2') }}"
    check: [/usr/sbin/haproxy, -c, -q, -f, "%s"]
    run: [systemctl, reload-or-restart, haproxy]
