---
- name: Write what others know the host by
  govcloud_host:
    release: "{{ base_release.suite }}"
    files: "{{ base_first_files }}"
