"""What `ansible-doc` shows for the action `govcloud_predict`, which also takes its options from here."""

DOCUMENTATION = """
module: govcloud_predict
author: govcloud maintainers
short_description: Show in check mode whether a database or etcd would restart
description:
  - These services are restarted by commands, which check mode skips. This action changes nothing. It considers the
    restarts that are already pending, and the files that earlier C(govcloud_host) tasks would have written.
options:
  program: {type: str, required: true, description: The host package's module with the function C(predict_actions).}
  settings: {type: dict, default: {}, description: The further arguments of that function.}
"""
EXAMPLES = """
- name: Predict the restart of MySQL
  govcloud_predict: {program: mysql.install, settings: {packages: "{{ mysql_packages }}"}}
  when: ansible_check_mode
"""
RETURN = """
changes: {type: list, returned: success, description: The reloads and restarts that a real run would make.}
"""
