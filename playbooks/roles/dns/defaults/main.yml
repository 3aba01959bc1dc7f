---
dns_ttl: 5
dns_check_interval: 1
dns_check_timeout: 2
dns_application_names: []
dns_hosts: "{{ base_hosts }}"
