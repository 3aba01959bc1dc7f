---
- name: Restore the latest backup and compare its table checksums with the primary's
  ansible.builtin.command:
    argv: [/usr/local/lib/govcloud/restore_check.py, restore, "{{ item.key }}", "{{ backup_home }}", "{{ backup_scratch }}"]
    stdin: "{{ item.value.databases | to_json }}"
  become: true
  become_user: postgres
  when: backup_server
  loop: "{{ backup_marked | dict2items }}"
  loop_control:
    label: "{{ item.key }}"
  register: backup_restored
  changed_when: false
- name: Show the result of the comparison
  ansible.builtin.debug:
    msg: "{{ backup_restored.results | map(attribute='stdout') | map('from_json') }}"
  when: backup_server
