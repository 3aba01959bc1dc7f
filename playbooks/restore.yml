---
# Restores the latest backup of each cluster into a scratch server on its repository host, and compares all rows.
- name: Create a restore point on each primary
  hosts: runs_backup
  become: true
  gather_facts: false
  tasks:
    - name: Create a restore point and record the table checksums
      ansible.builtin.import_role:
        name: backup
        tasks_from: mark
    - name: Restore the latest backup and compare the table checksums
      ansible.builtin.import_role:
        name: backup
        tasks_from: restore
      when: not ansible_check_mode
