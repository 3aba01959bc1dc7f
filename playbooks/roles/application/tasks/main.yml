---
- name: Install the agent and the application's settings
  govcloud_host:
    host_package: true
    packages: "{{ application_packages }}"
    folders: [{path: /etc/govcloud/application, mode: "0700"}]
    files: "{{ application_written_files }}"
- name: Install or update the program
  ansible.builtin.import_tasks: roll_out.yml
