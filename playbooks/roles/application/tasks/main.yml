---
- name: Install the agent and the application's settings
  govcloud_host:
    packages: "{{ application_packages }}"
    folders: [{path: /etc/govcloud/application, mode: "0700"}]
    files: "{{ application_code_files + application_written_files }}"
    exact: ["{{ application_code }}"]
- name: Install or update the program
  ansible.builtin.import_tasks: roll_out.yml
