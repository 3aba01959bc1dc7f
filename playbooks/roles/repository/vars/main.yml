---
repository_name: "bundle-{{ (lookup('ansible.builtin.file', repository_bundle ~ '/SHA256SUMS', rstrip=false) | hash('sha256'))[:12] }}"
repository_missing: "{{ repository_gathered.stdout | default('[]') | from_json }}"
repository_files:
  - path: "{{ repository_home }}/{{ repository_name }}.sums"
    content: "{{ lookup('ansible.builtin.file', repository_bundle ~ '/SHA256SUMS', rstrip=false) }}"
  - {path: /etc/apt/sources.list.d/govcloud-own.list, content: "{{ lookup('govcloud_template', 'own.list.j2') }}"}
  - {path: /etc/nginx/nginx.conf, content: "{{ lookup('govcloud_template', 'nginx.conf.j2') }}"}
