---
dns_records: "{{ dns_names + dns_application_names }}"
# There are no zone transfers, so the serial only has to differ between versions of the zone.
dns_serial: "{{ ([dns_servers, dns_hosts, dns_records, dns_ttl] | to_json | hash('sha256'))[:7] | int(base=16) + 1 }}"
dns_files:
  - {path: /etc/powerdns/pdns.conf, content: "{{ lookup('govcloud_template', 'pdns.conf.j2') }}"}
  - {path: /etc/powerdns/named.conf, content: "{{ lookup('govcloud_template', 'named.conf.j2') }}"}
  - {path: /usr/local/sbin/govcloud-ask, mode: "0755", content: "{{ lookup('govcloud_template', 'govcloud-ask.j2') }}"}
  - path: /etc/systemd/system/pdns.service.d/govcloud.conf
    content: "{{ lookup('govcloud_template', 'unit.conf.j2') }}"
  - path: /etc/powerdns/cloud.zone
    content: "{{ lookup('govcloud_template', 'cloud.zone.j2') }}"
    run: [systemctl, try-reload-or-restart, pdns]
