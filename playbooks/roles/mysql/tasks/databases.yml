---
- name: Create the first databases and accounts, unless backups of lost ones exist
  govcloud_run:
    job: mysql-first-accounts
    argv: ["{{ mysql_command }}", accounts, '{"if_empty": "check"}']
  register: mysql_opened
  changed_when: mysql_opened.stdout is search('"result". true')
