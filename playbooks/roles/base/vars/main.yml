---
base_identity_files:
  # Roles start services once they are configured; see invoke-rc.d(8).
  - {path: /usr/sbin/policy-rc.d, content: "#!/bin/sh\nexit 101\n", mode: "0755"}
  # Only Patroni and the restore tools create clusters; PostgreSQL's package must not.
  - {path: /etc/postgresql-common/createcluster.conf, content: "create_main_cluster = false\n"}
  - {path: /etc/hosts, content: "{{ lookup('govcloud_template', 'hosts.j2') }}"}
  # An image may let cloud-init rewrite /etc/hosts at every boot. Of these files, the last by name wins.
  - {path: /etc/cloud/cloud.cfg.d/zz-govcloud.cfg, content: "manage_etc_hosts: false\n"}
  - {path: /usr/local/sbin/govcloud-parties, content: "{{ lookup('ansible.builtin.file', 'parties') }}\n", mode: "0755"}
  - path: /etc/sysusers.d/govcloud.conf
    content: "{{ lookup('govcloud_template', 'sysusers.j2') }}"
    check: [/usr/local/sbin/govcloud-parties, check, "%s"]
    run: [/usr/local/sbin/govcloud-parties, apply, /etc/sysusers.d/govcloud.conf]
  - {path: /etc/govcloud/tls/ca.crt, content: "{{ base_ca }}"}
  # A host without internet access trusts only its cloud's CA; processing 140 public CAs would take seconds.
  - path: /etc/ca-certificates.conf
    content: "# Written by govcloud: only /usr/local/share/ca-certificates is trusted\n"
    run: [update-ca-certificates, --fresh]
  - path: /usr/local/share/ca-certificates/govcloud.crt
    content: "{{ base_ca }}"
    run: [update-ca-certificates, --fresh]
  - {path: /etc/govcloud/tls/host.crt, content: "{{ base_tls[base_host].certificate }}"}
  - {path: /etc/govcloud/tls/host.key, content: "{{ base_tls[base_host].key }}", mode: "0640", group: govcloud-tls}
# An application's host is no TLS client of the platform. Its certificate for log shipping is accepted by nothing else.
base_log_files: >-
  {{ ([{'path': '/etc/govcloud/tls/log.crt', 'content': base_log_certificates[base_host]}] if base_host in base_log_certificates else [])
     + ([{'path': '/etc/govcloud/tls/log-ca.crt', 'content': base_ca ~ base_log_ca}] if monitoring_address is defined else []) }}
# The files of the first task. A repository host gets only the names and certificates until it serves packages.
base_first_files: "{{ base_identity_files }}"
# The addresses of the other repository hosts, which serve the cloud's time once they are configured.
base_time_relays: >-
  {{ base_hosts | selectattr('name', 'in', base_repositories | map(attribute='name') | reject('eq', base_host) | list)
     | map(attribute='address') | list }}
base_bundle: "{{ hostvars[base_repositories[0].name].repository_bundle }}{{ base_release.folder }}"
base_index_files:
  - path: /etc/govcloud/requirements.sums
    content: >-
      {% for file in query('ansible.builtin.fileglob', base_bundle ~ '/requirements/*.txt') | sort -%}
      {{ lookup('ansible.builtin.file', file, rstrip=false) | hash('sha256') }} {% endfor %}
  - path: /var/lib/govcloud/index/Packages
    content: "{{ lookup('ansible.builtin.file', base_bundle ~ '/Packages', rstrip=false) }}"
    run: [sh, -c, "rm -f /var/lib/apt/lists/*govcloud*; apt-get -q update"]
base_source_files:
  - {path: /etc/apt/govcloud-mirrors.list, content: "{{ lookup('govcloud_template', 'mirrors.list.j2') }}"}
  - {path: /etc/apt/govcloud.list, content: "{{ lookup('govcloud_template', 'sources.list.j2') }}"}
  - {path: /etc/apt/apt.conf.d/90govcloud, content: "{{ lookup('govcloud_template', 'apt.conf.j2') }}"}
  - path: /etc/govcloud/repositories.json
    content: "{{ base_repositories | map(attribute='url') | product([base_release.folder]) | map('join') | to_json }}\n"
base_system_files:
  - path: /etc/sudoers.d/govcloud
    content: "{{ lookup('govcloud_template', 'sudoers.j2') }}"
    mode: "0440"
    check: [visudo, -cf, "%s"]
  - path: /etc/systemd/journald.conf.d/govcloud.conf
    content: "{{ lookup('govcloud_template', 'journald.conf.j2') }}"
    restart: systemd-journald
  - path: /etc/sysctl.d/60-govcloud.conf
    content: "{{ lookup('govcloud_template', 'sysctl.conf.j2') }}"
    restart: systemd-sysctl
  - {path: "/etc/ssh/govcloud/{{ ansible_user }}.keys", content: "{{ base_ssh_keys | join('\n') }}\n"}
  - {path: /etc/ssh/govcloud/revoked, content: "{{ base_ssh_revoked | join('\n') }}\n"}
  - path: /etc/ssh/sshd_config.d/10-govcloud.conf
    content: "{{ lookup('govcloud_template', 'sshd.conf.j2') }}"
    check: [/usr/sbin/sshd, -t, -f, "%s"]
    restart: ssh
  # The unit starts before local file systems, and a pattern that matches nothing would load no fence without an error.
  - path: /etc/systemd/system/nftables.service.d/govcloud.conf
    content: "[Unit]\nRequiresMountsFor=/var/lib/govcloud/fences\n"
  - path: /etc/nftables.conf
    content: "{{ lookup('govcloud_template', 'nftables.conf.j2') }}"
    check: [/usr/sbin/nft, -c, -f, "%s"]
    # A reload is one transaction. A restart would flush all rules, fences included, and restart the object store.
    run: [systemctl, reload-or-restart, nftables]
  - path: /etc/systemd/system/chrony.service.d/govcloud.conf
    content: "{{ lookup('ansible.builtin.file', 'chrony-restart.conf') }}\n"
  - path: /etc/chrony/conf.d/govcloud.conf
    content: "{{ lookup('govcloud_template', 'chrony.conf.j2') }}"
    restart: chrony
# Rules for fencing a lost site by hand. Only the files in /var/lib/govcloud/fences are in force.
base_fence_files: >-
  {{ dict(base_fences | map('regex_replace', '^', '/etc/govcloud/fences/') | zip(base_fences.values()))
     | dict2items(key_name='path', value_name='content') }}
base_metrics_files:
  - path: /etc/default/prometheus-node-exporter
    content: "{{ lookup('govcloud_template', 'exporter.j2') }}"
    restart: prometheus-node-exporter.service
  - {path: /etc/govcloud/round-trips, content: "{{ lookup('govcloud_template', 'targets.j2') }}"}
  - path: /usr/local/sbin/govcloud-round-trips
    content: "{{ lookup('govcloud_template', 'round-trips.sh.j2') }}"
    mode: "0755"
  - path: /etc/systemd/system/govcloud-round-trips.service
    content: "{{ lookup('govcloud_template', 'round-trips.service.j2') }}"
  - path: /etc/systemd/system/govcloud-round-trips.timer
    content: "{{ lookup('govcloud_template', 'round-trips.timer.j2') }}"
    restart: govcloud-round-trips.timer
