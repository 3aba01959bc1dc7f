---
application_command: /usr/local/sbin/govcloud-application
application_packages: >-
  {{ ['haproxy', 'python3-jinja2', 'python3-psycopg', 'tzdata']
     + (['e2fsprogs', 's3fs'] if application_needs | selectattr('kind', 'equalto', 'folder') | list else [])
     + (['python3-pymysql'] if application_needs | selectattr('engine', 'defined') | list else [])
     + application_program.runtime_packages | default([]) }}
application_desired:
  name: "{{ application_name }}"
  single_instance: "{{ application_single_instance }}"
  instance: "{{ application_instance }}"
  program: "{{ application_program }}"
  needs: "{{ application_needs }}"
  dr_databases: "{{ application_dr_databases }}"
  upstreams: "{{ application_upstreams }}"
  peers: "{{ application_peers }}"
  drain_seconds: "{{ application_drain_seconds }}"
  needs_timeout: "{{ application_needs_timeout }}"
  repositories: "{{ base_repositories | map(attribute='url') }}"
  secrets: "{{ application_secrets[application_name] | default({}) }}"
  certificate: "{{ application_certificates[application_name] | default('') }}"
application_written_files:
  - {path: /etc/govcloud/application/desired.json, mode: "0600", content: "{{ application_desired | to_json }}\n"}
# The hosts of this application in this run, including those on which a task has failed.
application_hosts: "{{ ([inventory_hostname] + application_peers | map(attribute='name')) | select('in', ansible_play_hosts_all) }}"
application_failed_hosts: "{{ application_hosts | reject('in', ansible_play_hosts) }}"
