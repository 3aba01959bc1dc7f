"""What `ansible-doc` shows for the action `govcloud_clock`, which also takes its options from here."""

DOCUMENTATION = """
module: govcloud_clock
author: govcloud maintainers
short_description: Compare a host's clock with the controller's
description:
  - Sets the wrong clock of a new host from a time server. Fails for any other host whose clock is wrong.
options:
  limit: {type: float, required: true, description: The allowed difference in seconds.}
  servers: {type: list, elements: str, default: [], description: The time servers to try in order.}
"""
EXAMPLES = """
- name: Check the clock
  govcloud_clock: {limit: 5, servers: "{{ base_time_servers }}"}
"""
