---
- name: Validate Patroni's node names and timeouts
  ansible.builtin.assert:
    that:
      - patroni_names | unique | length == patroni_names | length
      - patroni_ttl >= 20
      - patroni_loop_wait + 2 * patroni_retry_timeout <= patroni_ttl
      - patroni_strict is false or patroni_synchronous or patroni_standby_of | length > 0
    fail_msg: >-
      {{ patroni_name }}: node names must be unique in the cloud ({{ patroni_names | join(', ') }}: a duplicate silently breaks
      synchronous mode), ttl ({{ patroni_ttl }} s) must be at least 20 and not below loop_wait + 2 * retry_timeout
      ({{ patroni_loop_wait }} + 2 * {{ patroni_retry_timeout }} s), and strict mode needs synchronous commits
    quiet: true
  vars:
    patroni_names: "{{ ansible_play_hosts_all | map('extract', hostvars, 'patroni_name') }}"

- name: Install PostgreSQL and the tools, and grant access to the host's TLS key
  govcloud_host:
    host_package: true
    packages: "{{ [base_release.postgresql_package, 'iputils-ping', 'pgbackrest', 'python3-venv'] + patroni_packages + patroni_audit_packages }}"
    folders:
      - {path: /etc/patroni}
      - {path: /opt/govcloud}
      - {path: /var/lib/postgresql, owner: postgres, group: postgres}
      - {path: "{{ patroni_data_dir | dirname }}", owner: postgres, group: postgres, whole: true}
      - {path: /var/lib/postgresql/archive-queue, owner: postgres, group: postgres, mode: "0700", whole: true}
    files: "{{ patroni_first_files }}"
    retire: "{{ [] if patroni_pooler else ['pgbouncer'] }}"

- name: Install Patroni
  govcloud_run:
    argv: [/usr/local/sbin/govcloud-venv, /opt/govcloud/patroni, patroni, "--imports=patroni.__main__,patroni.postgresql,patroni.dcs.etcd3,psycopg"]
  register: patroni_venv
  changed_when: "'changed' in patroni_venv.stdout"

- name: Keep the running version if another host could not build the new one
  ansible.builtin.assert:
    that: patroni_failed_hosts | length == 0
    fail_msg: >-
      The new Python packages could not be built on {{ patroni_failed_hosts | join(', ') }}, so this host was not switched.
      Repair that, then deploy again
    quiet: true
  vars:
    patroni_failed_hosts: >-
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('govcloud_service', 'equalto', govcloud_service)
      | selectattr('patroni_venv.rc', 'defined') | selectattr('patroni_venv.rc') | map(attribute='inventory_hostname') | list }}
  when: "'pending' in patroni_venv.stdout | default('')"

- name: Predict an update of the Python packages
  govcloud_host:
    files:
      - path: /opt/govcloud/patroni/requirements.sha256
        content: "{{ lookup('ansible.builtin.file', patroni_requirements, rstrip=false) | hash('sha256') }}"
  vars:
    patroni_requirements: "{{ hostvars[base_repositories[0].name].repository_bundle }}{{ base_release.folder }}/requirements/patroni.txt"
  check_mode: true
  when: ansible_check_mode

- name: Read the host's versions, size and role
  govcloud_run:
    argv:
      - /usr/bin/python3
      - /usr/local/lib/govcloud/patroni_node.py
      - look
      - "--scope={{ patroni_scope }}"
      - "--peers={{ patroni_peers | map(attribute='address') | difference([patroni_address]) | join(',') }}"
      - "--size={{ patroni_memory_mb }},{{ patroni_disk_mb }},{{ patroni_vcpus }}"
      - "--connections={{ patroni_max_connections }}"
  register: patroni_found
  changed_when: false
  check_mode: false

- name: Refuse a Patroni older than 4.1
  ansible.builtin.assert:
    that:
      - patroni_look.patroni is version('4.1', '>=')
      - not patroni_look.debian
    fail_msg: >-
      {{ patroni_name }}: Patroni {{ patroni_look.debian or patroni_look.patroni }} found, 4.1 or newer is needed (after a network partition, an old primary
      of 3.x can win over the promoted one). Remove Debian's package with 'apt-get purge patroni', or else renew the bundle
    quiet: true

- name: Refuse to bootstrap an empty cluster while another cluster is primary
  ansible.builtin.assert:
    that: patroni_standby_of | length > 0 or not patroni_look.promoted
    fail_msg: >-
      {{ patroni_name }} has no data, and {{ patroni_look.promoted }} is the primary in place of {{ patroni_scope }}: a new, empty cluster
      would be a second primary. Restore the data first (docs/runbooks/recover.md)
    quiet: true

- name: Look for backups before an empty cluster is created
  ansible.builtin.command:
    argv: "{{ ['sh', '-c', patroni_find_backups, 'sh', patroni_repository_mount] + item.1 | map('last') | list }}"
  vars:
    patroni_repository_mount: "{{ hostvars[item.0].disk_path | default('') }}"
  delegate_to: "{{ item.0 }}"
  loop: "{{ patroni_archives | groupby(0) | map('list') }}"
  loop_control: {label: "{{ item.0 }}"}
  register: patroni_searched
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  check_mode: false
  # A repository that has neither a server nor a volume yet cannot hold a backup.
  when: patroni_is_empty and (hostvars[item.0].govcloud_server is defined or hostvars[item.0].disk_volume is defined)

- name: Test the declared PostgreSQL parameters on a temporary server
  govcloud_run:
    argv: [runuser, -u, postgres, --, "{{ patroni_tools }}/patroni_trial.py", "{{ govcloud_service }}", "{{ patroni_trial_parameters | to_json }}"]
  changed_when: false
  any_errors_fatal: true
  when:
    - patroni_parameters | length > 0 or patroni_cluster_parameters | length > 0 or patroni_max_connections > 200
    - inventory_hostname == patroni_trial_host

# A new replica can be promoted as soon as it streams, also when this run has ended long before.
- name: Install the archive command before PostgreSQL first starts
  ansible.builtin.include_role:
    name: backup
  when: patroni_archive_command | length > 0 and not patroni_look.archiver

- name: Start the audit agent before PostgreSQL logs to it
  ansible.builtin.import_role:
    name: audit

- name: Write Patroni's settings
  govcloud_host:
    files: "{{ patroni_settings_files }}"

# This comes after the settings, because `restore --rebuild` needs them.
- name: Refuse to start an empty database in place of one that has backups
  ansible.builtin.assert:
    that: patroni_may_initialize or not patroni_is_empty
    fail_msg: >-
      {{ patroni_scope }} has no data, and no empty database was started, because
      {{ 'it has backups on ' ~ patroni_with_backups | join(', ') ~ '. Run `govcloud restore --rebuild`, or `govcloud recover` if a
      server with its data is left' if patroni_with_backups else patroni_unsearched | join(', ') ~ ' cannot be searched for backups.
      Start or deploy that host and deploy again; if the database has backups, run `govcloud restore --rebuild`' }}
    quiet: true
  register: patroni_startable

- name: Leave an empty standby cluster stopped while it has nothing to copy
  ansible.builtin.assert:
    that: patroni_refused_hosts | length == 0
    fail_msg: "{{ patroni_name }} has no data, and was not started, because {{ patroni_refused_hosts | join(', ') }} has none either"
    quiet: true
  vars:
    patroni_refused_hosts: >-
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('govcloud_service', 'equalto', govcloud_service)
      | selectattr('patroni_startable.failed', 'defined') | selectattr('patroni_startable.failed') | map(attribute='inventory_hostname') | list }}
  when: patroni_standby_of | length > 0 and patroni_look.empty | default(false)

- name: Start the clusters of the active sites
  ansible.builtin.include_tasks: settle.yml
  when: not patroni_standby_of

- name: Keep Patroni from ever creating this cluster again
  govcloud_host:
    files: [{path: /etc/patroni/initdb, content: "refused\n"}]
  when: patroni_may_initialize

- name: Start the standby clusters
  ansible.builtin.include_tasks: settle.yml
  when: patroni_standby_of | length > 0

- name: Configure the connection pooler
  ansible.builtin.import_tasks: pooler.yml

# Patroni chooses the synchronous standbys while the standby clusters start.
- name: Wait for a synchronous standby
  govcloud_run:
    argv: [/usr/bin/python3, /usr/local/lib/govcloud/patroni_node.py, settle, "--standbys={{ patroni_standbys }}", "--wait={{ patroni_wait_seconds }}"]
    job: patroni-settle
    stall: "{{ patroni_stall_seconds }}"
  vars:
    patroni_standbys: "{{ ansible_play_hosts | map('extract', hostvars, 'patroni_scope') | select('equalto', patroni_scope) | length - 1 }}"
  register: patroni_copied
  changed_when: "'changed' in patroni_copied.stdout"
  when: patroni_synchronous

- name: Predict the reloads and restarts
  govcloud_predict:
    program: database.patroni_prediction
    settings:
      dynamic: "{{ patroni_dynamic }}"
      standby: "{{ patroni_standby if patroni_standby_of else {} }}"
      parameters: "{{ patroni_local }}"
  when: ansible_check_mode

- name: Apply new settings on the replicas
  govcloud_run:
    argv: "{{ patroni_turn + ['--role=replica'] }}"
    job: patroni-turn
    stall: "{{ patroni_stall_seconds }}"
  throttle: 1
  register: patroni_turned
  changed_when: "'changed' in patroni_turned.stdout"

- name: Keep the leaders' version if a replica at any site did not come back
  ansible.builtin.assert:
    that: patroni_failed_hosts | length == 0
    fail_msg: >-
      Patroni's restart failed on {{ patroni_failed_hosts | join(', ') }}, so this host was not switched.
      Repair that, then deploy again
    quiet: true
  vars:
    patroni_failed_hosts: >-
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('govcloud_service', 'equalto', govcloud_service)
      | selectattr('patroni_turned.rc', 'defined') | selectattr('patroni_turned.rc') | map(attribute='inventory_hostname') | list }}
  when: "'pending' in patroni_venv.stdout | default('') and patroni_turned is not changed"

- name: Apply new settings on the leader
  govcloud_run:
    argv: "{{ patroni_turn + ['--role=leader'] }}"
    job: patroni-turn
    stall: "{{ patroni_stall_seconds }}"
  throttle: 1
  register: patroni_turned
  changed_when: "'changed' in patroni_turned.stdout"

- name: Apply the remaining settings on the replicas, now that the leader has them
  govcloud_run:
    argv: "{{ patroni_turn + ['--role=replica'] }}"
    job: patroni-turn
    stall: "{{ patroni_stall_seconds }}"
  throttle: 1
  register: patroni_turned_again
  changed_when: "'changed' in patroni_turned_again.stdout"
  when: ansible_play_hosts | map('extract', hostvars, 'patroni_turned') | selectattr('changed') | length > 0

# The agents use Patroni's Python packages, so they restart after the switch.
# This one runs on every host, because any of them can become the primary.
- name: Enforce the size limits of the applications' databases
  govcloud_host:
    files: "{{ patroni_limits_files }}"
    serve:
      govcloud-database-limits:
        - "{{ patroni_tools }}/patroni_limits.py"
        - /etc/systemd/system/govcloud-database-limits.service
        - /opt/govcloud/patroni/requirements.sha256
  when: patroni_databases | selectattr('limits', 'defined') | length > 0

- name: Run the tenant watch
  govcloud_host:
    files: "{{ patroni_tenant_files }}"
    serve:
      govcloud-tenant-watch:
        - "{{ patroni_tools }}/tenant_watch.py"
        - /etc/systemd/system/govcloud-tenant-watch.service
        - /opt/govcloud/patroni/requirements.sha256

# After the last flow is removed, the agent still has to drop its slots.
- name: Run the data flow agent
  govcloud_host:
    files: "{{ patroni_flow_files }}"
    serve:
      govcloud-flows:
        - "{{ patroni_tools }}/flow_agent.py"
        - /etc/patroni/flows.json
        - /etc/systemd/system/govcloud-flows.service
        - /opt/govcloud/patroni/requirements.sha256
  when: patroni_flow_accounts | length > 0 or patroni_look.flows | default(false)

- name: Stop the audit agent after PostgreSQL has stopped logging to it
  ansible.builtin.import_role: {name: audit, tasks_from: retire}

- name: End the sessions that may have logged in with a retired password
  govcloud_run:
    argv:
      - psql
      - -Xc
      - SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE client_addr IS NOT NULL AND backend_start < '{{ patroni_end_sessions }}'
  become: true
  become_user: postgres
  changed_when: true
  when: patroni_end_sessions | length > 0

- name: Move the replicas' data from the root disk to their volumes
  govcloud_run: {argv: "{{ patroni_moving }}", job: data-disk}
  throttle: 1
  register: patroni_moved
  changed_when: "'changed' in patroni_moved.stdout"
  when: disk_move | default(false) and disk_volume is defined and not patroni_look.leads

- name: Move the leader's data to its volume
  govcloud_run: {argv: "{{ patroni_moving }}", job: data-disk}
  throttle: 1
  register: patroni_moved
  changed_when: "'changed' in patroni_moved.stdout"
  when: disk_move | default(false) and disk_volume is defined and patroni_look.leads
