---
# This comes first, because apt and TLS already need the right time.
- name: Check the clock, and synchronise it on a new host
  govcloud_clock:
    limit: "{{ base_clock_limit_seconds }}"
    servers: "{{ base_time_servers + base_initial_time_servers + base_time_relays }}"
- name: Install the host package, and write the host names and TLS certificates
  govcloud_host:
    host_package: true
    release: "{{ base_release.suite }}"
    machine: "{{ base_machine }}"
    files: "{{ base_first_files }}"
