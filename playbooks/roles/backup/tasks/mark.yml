---
- name: Create a restore point and checksum every table at that point
  ansible.builtin.command: /usr/local/lib/govcloud/restore_check.py mark
  become: true
  become_user: postgres
  when: backup_client
  register: backup_mark
  changed_when: (backup_mark.stdout | from_json).primary
