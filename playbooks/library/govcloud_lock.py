"""What `ansible-doc` shows for the action `govcloud_lock`, which also takes its options from here."""

DOCUMENTATION = """
module: govcloud_lock
author: govcloud maintainers
short_description: Lock the cloud for this run, and supply its secrets
description:
  - Takes the locks of C(govcloud deploy) and of drills until the run ends, even if it is killed. A check run holds them
    only while it starts. The vars plugin C(govcloud_secrets) then supplies the secrets.
  - On a new cloud, it first reads the servers' SSH host keys and creates the secrets.
  - Fails before any host changes if another command is running, a recovery is incomplete, the inventory is outdated,
    or the change needs C(govcloud deploy).
  - Does nothing if the run has the lock already, or if govcloud itself runs Ansible.
options:
  state: {type: str, choices: [held, released], default: held, description: Whether the run holds the lock afterwards.}
  completed:
    type: bool
    default: false
    description: On release, record the play's hosts as configured, unless tasks were left out. This is for C(site.yml).
"""
EXAMPLES = """
- name: Lock the cloud
  govcloud_lock: {state: held}
  tags: [always]
"""
RETURN = """
code: {type: str, returned: failure, description: The stable error code., sample: cloud-locked}
"""
