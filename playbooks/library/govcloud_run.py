"""What `ansible-doc` shows for the action `govcloud_run`, which also takes its options from here."""

DOCUMENTATION = """
module: govcloud_run
author: govcloud maintainers
short_description: Run a command on a host, optionally as a job that survives the connection
description:
  - Works like M(ansible.builtin.command) with C(argv), and is skipped in check mode.
  - On a host of a cloud, the play must begin with C(govcloud_lock).
options:
  argv: {type: list, elements: str, required: true, description: The command. It must not contain a secret.}
  job:
    type: str
    description: Run the command detached under this name. If the job already runs the same command, the task takes
      its result. If it runs another one, the task waits for that first.
  stall: {type: float, default: 600, description: Stop a job after this many seconds without a new C(progress:) line.}
"""
EXAMPLES = """
- name: Wait for the group, and create the accounts
  govcloud_run: {job: mysql-accounts, argv: [/usr/local/sbin/govcloud-mysql, accounts]}
"""
RETURN = """
rc: {type: int, returned: if the command ran, description: The exit code.}
stdout: {type: str, returned: if the command ran, description: The standard output.}
stderr: {type: str, returned: if the command ran, description: The standard error.}
"""
