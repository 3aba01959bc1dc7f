---
backup_client: "{{ backup_stanza is defined }}"
backup_parties: "{{ backup_stanzas | map(attribute='hosts') | flatten | map(attribute='name') | unique }}"
# A standby cluster has no primary to back up until it is promoted.
backup_following: "{{ backup_stanzas | selectattr('hosts.0.name', 'in', backup_followers) | map(attribute='name') }}"
backup_followers: >-
  {{ backup_parties | map('extract', hostvars) | selectattr('patroni_standby_of', 'defined')
  | selectattr('patroni_standby_of') | map(attribute='inventory_hostname') }}
backup_delay_seconds: >-
  {{ 15 * (hostvars[backup_parties[0]].backup_repositories | map(attribute='name') | list).index(inventory_hostname) }}
backup_settings: /etc/pgbackrest/pgbackrest.conf
# pgBackRest reads these with its settings; a database host gets the encryption settings from the repository.
backup_seal: /etc/pgbackrest/conf.d/seal.conf
# The group through which the TLS server reads the host's key.
backup_account: /etc/sysusers.d/govcloud-postgres.conf
backup_reads: ["{{ backup_settings }}", "{{ backup_seal }}", "{{ backup_account }}"]
backup_folders:
  - {path: "{{ backup_home }}", owner: postgres, group: postgres, mode: "0750", whole: true}
  - {path: "{{ backup_scratch }}", owner: postgres, group: postgres, mode: "0750", whole: true}
  - {path: /var/lib/pgbackrest/scratch, owner: postgres, group: postgres, mode: "0700", whole: true}
  - {path: /var/lib/govcloud-backup, owner: postgres, group: postgres, mode: "0755"}
backup_seal_files:
  - path: "{{ backup_seal }}"
    group: postgres
    mode: "0640"
    content: "[global]\nrepo1-cipher-type=aes-256-cbc\nrepo1-cipher-pass={{ backup_passphrase }}\n"
backup_files:
  - {path: "{{ backup_account }}", content: "m postgres govcloud-tls\n", run: [systemd-sysusers]}
  # Debian's unit waits three seconds before it checks that the server is still running.
  - path: /etc/systemd/system/pgbackrest.service.d/govcloud.conf
    content: "[Service]\nExecStartPost=\nExecStartPost=/bin/sleep 0.3\nExecStartPost=/bin/sh -c '[ -n \"$MAINPID\" ]'\n"
  - {path: "{{ backup_settings }}", content: "{{ lookup('govcloud_template', 'pgbackrest.conf.j2') }}"}
backup_sender_reads:
  - /etc/pgbackrest/repositories
  - /etc/systemd/system/govcloud-archive.service
  - /usr/local/lib/govcloud/archive_sender.py
backup_client_files:
  - {path: /etc/pgbackrest/repositories, content: "{{ backup_repositories | map(attribute='name') | join(' ') }}\n"}
  - path: /etc/systemd/system/govcloud-archive.service
    content: "{{ lookup('govcloud_template', 'sender.service.j2') }}"
  - {path: /etc/pgbackrest/stanza, content: "{{ backup_stanza }}\n"}
backup_server_files: "{{ backup_seal_files + backup_tool_files + backup_report_files + backup_unit_files + backup_following_files }}"
backup_tool_files:
  - path: /etc/systemd/system/govcloud-backup-budget.service
    content: "{{ lookup('govcloud_template', 'budget.service.j2') }}"
  - path: /etc/systemd/system/govcloud-backup-budget.timer
    content: "{{ lookup('govcloud_template', 'report.timer.j2') }}"
  - path: /etc/systemd/system/govcloud-scratch@.service
    content: "{{ lookup('govcloud_template', 'scratch.service.j2') }}"
  # Removes scratch copies that a power cut left behind.
  - {path: /etc/tmpfiles.d/govcloud-scratch.conf, content: "R! /var/lib/pgbackrest/scratch/*\n"}
backup_report_files:
  - path: /etc/systemd/system/govcloud-backup-report.service
    content: "{{ lookup('govcloud_template', 'report.service.j2') }}"
  - path: /etc/systemd/system/govcloud-backup-report.timer
    content: "{{ lookup('govcloud_template', 'report.timer.j2') }}"
backup_kinds:
  - {kind: full, type: full, schedule: "{{ backup_schedule_full }}"}
  - {kind: incremental, type: diff, schedule: "{{ backup_schedule_incremental }}"}
backup_unit_files: >-
  {% set files = [] -%}
  {% for kind in backup_kinds -%}
  {% for unit in ['service', 'timer'] -%}
  {% set text = lookup('govcloud_template', 'backup.' ~ unit ~ '.j2', template_vars={'backup_kind': kind}) -%}
  {% set _ = files.append({'path': '/etc/systemd/system/govcloud-backup-' ~ kind.kind ~ '@.' ~ unit, 'content': text}) -%}
  {% endfor -%}
  {% endfor -%}
  {% for stanza in backup_stanzas -%}
  {% set _ = files.append({
    'path': '/etc/systemd/system/govcloud-backup-full@' ~ stanza.name ~ '.timer.d/schedule.conf',
    'content': '[Timer]\nOnCalendar=\nOnCalendar=' ~ stanza.schedule_full | default(backup_schedule_full) ~ '\n'}) -%}
  {% endfor -%}
  {{ files }}
backup_following_files: >-
  {% set files = [] -%}
  {% for kind, stanza in ['full', 'incremental'] | product(backup_following) -%}
  {% set _ = files.append({
    'path': '/etc/systemd/system/govcloud-backup-' ~ kind ~ '@' ~ stanza ~ '.service.d/following.conf',
    'content': '# 56: no primary was found\n[Service]\nSuccessExitStatus=56\n'}) -%}
  {% endfor -%}
  {{ files }}
backup_names: "{{ backup_stanzas | map(attribute='name') }}"
backup_timers: "{{ ['full', 'incremental'] | product(backup_names) | map('join', '@') | map('regex_replace', '^(.*)$', 'govcloud-backup-\\1.timer') }}"
backup_found: "{{ backup_info.stdout | from_json | items2dict(key_name='name', value_name='status') }}"
# pgBackRest's stanza status codes: 1 missing, 2 no backup yet, 3 partly created.
backup_known: "{{ backup_found | dict2items | rejectattr('value.code', 'in', [1, 3]) | map(attribute='key') }}"
backup_unknown: "{{ backup_names | difference(backup_known) }}"
backup_full: "{{ backup_found | dict2items | selectattr('value.code', 'eq', 0) | map(attribute='key') }}"
backup_empty: "{{ backup_names | difference(backup_full) | difference(backup_following) }}"
# The restore points and checksums from the primary of each cluster that is backed up here.
backup_marked: >-
  {%- set found = {} -%}
  {%- for stanza in backup_stanzas -%}
  {%- for host in stanza.hosts if host.name in hostvars and hostvars[host.name].backup_mark.stdout | default('') -%}
  {%- set mark = hostvars[host.name].backup_mark.stdout | from_json -%}
  {%- if mark.primary -%}{%- set _ = found.update({stanza.name: mark}) -%}{%- endif -%}
  {%- endfor -%}
  {%- endfor -%}
  {{ found }}
