---
# ansible-playbook switchover.yml -e to=west
# `ansible-doc govcloud_drill` describes the variables, and the result that is registered as `switchover`.
- name: Switchover
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Run the switchover
      govcloud_drill:
        operation: switchover
        topology: "{{ topology | default(omit) }}"
        service: "{{ service | default(omit) }}"
        to: "{{ to | default(omit) }}"
      register: switchover
    - name: Show the result
      ansible.builtin.debug:
        msg: "{{ switchover | dict2items | selectattr('key', 'in', ['verdict', 'rto_s', 'rpo_rows', 'report', 'plan_sha256']) | items2dict }}"
