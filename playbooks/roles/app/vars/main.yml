---
app_program: /opt/govcloud/app-program
app_package: "{{ role_path ~ '/../../../examples/certificates/files/opt/certificates/certificates' }}"
app_sources: "{{ query('ansible.builtin.fileglob', app_package ~ '/*.py', app_package ~ '/templates/*') | sort }}"
app_root: "{{ app_sources | first | dirname | dirname }}/"
app_account_files:
  - path: /etc/sysusers.d/govcloud-app.conf
    content: "u govcloud-app - - /nonexistent\n"
    run: [systemd-sysusers]
app_program_files: >-
  {% set files = [] -%}
  {% for source in app_sources -%}
  {% set _ = files.append({'path': app_program ~ '/' ~ (source | replace(app_root, '')), 'content': lookup('ansible.builtin.file', source, rstrip=false)}) -%}
  {% endfor -%}
  {{ files }}
app_written_files:
  - path: /etc/govcloud/app/database.password
    group: govcloud-app
    mode: "0640"
    content: "{{ app_database_password }}\n{{ app_other_secrets[app_service].database | default('') }}"
  - path: /etc/govcloud/app/scans.secret
    group: govcloud-app
    mode: "0640"
    content: "{{ app_scans_secret }}\n{{ app_other_secrets[app_service].scans | default('') }}"
  - path: /etc/govcloud/app/settings.json
    group: govcloud-app
    mode: "0640"
    content: "{{ lookup('govcloud_template', 'settings.json.j2') }}"
  - path: /etc/systemd/system/govcloud-app.service
    content: "{{ lookup('govcloud_template', 'govcloud-app.service.j2') }}"
app_settings:
  host: "{{ app_host }}"
  site: "{{ app_site }}"
  address: "{{ app_address }}"
  port: "{{ app_port }}"
  health_port: "{{ app_health_port }}"
  serves: "{{ app_serves }}"
  certificate: /etc/govcloud/tls/host.crt
  key: /etc/govcloud/tls/host.key
  authority: /etc/govcloud/tls/ca.crt
  database: "{{ app_database }}"
  user: "{{ app_database_user }}"
  password_file: /etc/govcloud/app/database.password
  request_seconds: "{{ app_request_seconds }}"
  drain_seconds: "{{ app_drain_seconds }}"
  connections: "{{ app_connections }}"
  entrances: "{{ app_entrances | map('dict2items') | map('rejectattr', 'key', 'eq', 'site') | map('items2dict') }}"
  scans: "{{ app_bucket if app_scans else none }}"
app_bucket:
  name: "{{ app_scans.bucket }}"
  access_key: "{{ app_scans.access_key }}"
  secret_file: /etc/govcloud/app/scans.secret
  endpoints: "{{ app_scans.endpoints }}"
app_reads:
  - "{{ app_program }}"
  - /etc/govcloud/app
  - /etc/systemd/system/govcloud-app.service
  - /opt/govcloud/app/requirements.sha256
  - /opt/govcloud/app.switched
