---
- name: Install the agent and the application's settings
  govcloud_host:
    host_package: true
    packages: "{{ application_packages }}"
    folders: [{path: /etc/govcloud/application, mode: "0700"}]
    files: "{{ application_written_files }}"
  register: application_written
- name: Predict the rolling update
  ansible.builtin.debug:
    msg: This instance would be drained and restarted if the change affects its program, one instance at a time.
  changed_when: true
  when: ansible_check_mode and application_written.changes | length > 0
- name: Install or update the program
  ansible.builtin.import_tasks: roll_out.yml
