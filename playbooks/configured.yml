---
- name: Configured
  hosts: all
  gather_facts: false
  tasks:
    - name: Record that all plays for this host have finished
      ansible.builtin.debug:
        msg: done
