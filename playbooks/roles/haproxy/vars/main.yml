---
haproxy_files:
  # By default, traffic is routed to the cluster in the active sites.
  - {path: /etc/govcloud/route, content: "city\n", once: true}
  - path: /usr/local/lib/govcloud/lease_agent.py
    mode: "0755"
    content: "{{ lookup('ansible.builtin.file', 'lease_agent.py', rstrip=false) }}"
    restart: govcloud-lease-agent
  - path: /etc/govcloud/lease-agent.json
    content: "{{ lookup('ansible.builtin.template', 'lease-agent.json.j2') }}"
    restart: govcloud-lease-agent
  - path: /etc/systemd/system/govcloud-lease-agent.service
    content: "{{ lookup('ansible.builtin.template', 'lease-agent.service.j2') }}"
    restart: govcloud-lease-agent
  - path: /etc/haproxy/haproxy.cfg
    content: "{{ lookup('ansible.builtin.template', 'haproxy.cfg.j2') }}"
    check: [/usr/sbin/haproxy, -c, -q, -f, "%s"]
    run: [systemctl, reload-or-restart, haproxy]
