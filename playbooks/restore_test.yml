---
# ansible-playbook restore_test.yml
# `ansible-doc govcloud_drill` describes the variables, and the result that is registered as `restore_test`.
- name: Restore test
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Run the restore test
      govcloud_drill:
        operation: restore-test
        topology: "{{ topology | default(omit) }}"
        service: "{{ service | default(omit) }}"
        repository: "{{ repository | default(omit) }}"
      register: restore_test
    - name: Show the result
      ansible.builtin.debug:
        msg: "{{ restore_test | dict2items | selectattr('key', 'in', ['verdict', 'rto_s', 'rpo_rows', 'report', 'plan_sha256']) | items2dict }}"
