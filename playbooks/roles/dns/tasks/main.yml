---
- name: Install PowerDNS
  govcloud_host:
    packages: [pdns-server, pdns-backend-bind]
# One site at a time, so that a DNS server is always available.
- name: Write the settings and the zone, and run PowerDNS
  govcloud_host:
    files: "{{ dns_files }}"
    serve: {pdns: [/etc/powerdns/pdns.conf, /etc/powerdns/named.conf, /etc/systemd/system/pdns.service.d]}
  throttle: 1
