---
- name: Write the host's names and certificates
  govcloud_host:
    release: "{{ base_release.suite }}"
    files: "{{ base_first_files }}"
