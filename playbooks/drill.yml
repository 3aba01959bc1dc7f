---
# ansible-playbook drill.yml -e scenario=site-network-loss
# `ansible-doc govcloud_drill` describes the variables, and the result that is registered as `drill`.
- name: Drill
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Run the drill
      govcloud_drill:
        operation: drill
        topology: "{{ topology | default(omit) }}"
        service: "{{ service | default(omit) }}"
        scenario: "{{ scenario | default(omit) }}"
        level: "{{ level | default(omit) }}"
        site: "{{ site | default(omit) }}"
        link: "{{ link | default(omit) }}"
        carrier: "{{ carrier | default(omit) }}"
        feed: "{{ feed | default(omit) }}"
        host: "{{ host | default(omit) }}"
        approval: "{{ approval | default(omit) }}"
        allow_data_loss: "{{ allow_data_loss | default(omit) }}"
        plan: "{{ plan | default(omit) }}"
        window: "{{ window | default(omit) }}"
        vouched: "{{ vouched | default(omit) }}"
        exclude_application: "{{ exclude_application | default(omit) }}"
      register: drill
    - name: Show the result
      ansible.builtin.debug:
        msg: "{{ drill | dict2items | selectattr('key', 'in', ['verdict', 'rto_s', 'rpo_rows', 'report', 'plan_sha256']) | items2dict }}"
