---
- name: Validate the etcd member list and timeouts
  ansible.builtin.assert:
    that:
      - etcd_members | map(attribute='name') | unique | length == etcd_members | length
      - etcd_members | map(attribute='address') | unique | length == etcd_members | length
      - etcd_members | selectattr('name', 'equalto', etcd_name) | map(attribute='address') | list == [etcd_address]
      - etcd_election_ms >= 5 * etcd_heartbeat_ms
    fail_msg: >-
      etcd of {{ etcd_cluster }}: names and addresses of members must be unique, {{ etcd_name }} must be one of them,
      and the election timeout ({{ etcd_election_ms }} ms) must be at least five heartbeats ({{ etcd_heartbeat_ms }} ms)
    quiet: true

- name: Install etcd, its disk watch and its settings
  govcloud_host:
    host_package: true
    packages: [etcd-server, etcd-client]
    files: "{{ etcd_files }}"
    serve:
      govcloud-etcd-watch:
        - /usr/local/lib/govcloud/etcd_watch.py
        - /etc/systemd/system/govcloud-etcd-watch.service
        - /etc/govcloud/etcd.json
        - /etc/govcloud/tls

- name: Check whether the member has data
  govcloud_run:
    argv: [/usr/bin/python3, /usr/local/lib/govcloud/etcd_member.py, look]
  register: etcd_found
  changed_when: false
  check_mode: false

- name: Start the members that have data
  ansible.builtin.systemd:
    name: etcd
    enabled: true
    state: started
    no_block: true
  when: etcd_look.data

- name: Remove the members that are no longer declared
  govcloud_run:
    argv: [/usr/bin/python3, /usr/local/lib/govcloud/etcd_member.py, forget, "--wait={{ etcd_wait_seconds }}"]
  register: etcd_forgotten
  throttle: 1
  changed_when: etcd_forgotten.stdout | trim | length > 0
  when: etcd_look.data and etcd_look.renewed

# A former member needs the peer port until it is removed, and a new member needs it before it is added.
- name: Install and run the etcd access filter, one member at a time
  govcloud_host:
    files: "{{ etcd_filter_files }}"
    # The filter reads its accounts and certificates again by itself, and closes no connection for that.
    serve: {govcloud-etcd-filter: [/usr/local/lib/govcloud/etcd_filter.py, /etc/systemd/system/govcloud-etcd-filter.service]}
  throttle: 1

- name: Add the members that have no data
  govcloud_run:
    argv:
      - /usr/bin/python3
      - /usr/local/lib/govcloud/etcd_member.py
      - admit
      - --empty={{ etcd_empty | join(',') }}
      - --wait={{ etcd_wait_seconds }}
  vars:
    etcd_empty: >-
      {{ ansible_play_hosts | map('extract', hostvars, 'etcd_found') | map(attribute='stdout') | map('from_json')
         | selectattr('cluster', 'equalto', etcd_cluster) | rejectattr('data') | map(attribute='name') }}
  throttle: 1
  changed_when: true
  when: not etcd_look.data

- name: Predict the restart
  govcloud_predict: {program: quorum.etcd_member, settings: {has_data: "{{ etcd_look.data }}"}}
  when: ansible_check_mode

- name: Restart the members one by one
  govcloud_run:
    argv: [/usr/bin/python3, /usr/local/lib/govcloud/etcd_member.py, restart, --wait, "{{ etcd_wait_seconds }}"]
  throttle: 1
  changed_when: true
  when: etcd_look.data and etcd_look.renewed

- name: Verify that the member answers reads
  govcloud_run:
    argv: [/usr/bin/python3, /usr/local/lib/govcloud/etcd_member.py, prove, "--wait={{ etcd_wait_seconds }}"]
  changed_when: false
