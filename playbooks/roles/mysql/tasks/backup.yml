---
- name: Take the first backup
  govcloud_run:
    job: mysql-backup
    argv: ["{{ mysql_command }}", backup, '{"only_first": true}']
  register: mysql_backed_up
  changed_when: mysql_backed_up.stdout is search('"result". true')
