"""What `ansible-doc` shows for the action `govcloud_drill`, which also takes its options from here."""

DOCUMENTATION = """
module: govcloud_drill
author: govcloud maintainers
short_description: Run a drill, a switchover or a restore test
description:
  - Runs C(govcloud drill run), C(govcloud switchover --yes) or C(govcloud restore --rehearse) once, on the controller.
    Their guard rails apply, and the task fails if the command does.
  - Check mode shows the plan. After Ctrl-C, Ansible waits until the drill has healed its faults.
options:
  operation: {type: str, choices: [drill, switchover, restore-test], default: drill, description: What to run.}
  topology:
    type: path
    description: By default, the topology of the inventory, of C(GOVCLOUD_TOPOLOGY), or of the current folder.
  service: {type: str, description: The database service.}
  scenario: {type: str, description: "For a drill: a scenario's name or file, or a drill that the topology declares."}
  level: {type: str, choices: [functional, full], description: Whether to drill one service or all.}
  site: {type: str, description: The site that the drill affects. By default the primary's.}
  link: {type: str, description: The link that the drill affects.}
  carrier: {type: str, description: The carrier that the drill affects.}
  feed: {type: str, description: The power feed that the drill affects.}
  host: {type: str, description: The host that the drill affects.}
  approval: {type: path, description: A second person's approval of the drill.}
  allow_data_loss: {type: bool, default: false, description: Accept that the drill may lose committed writes.}
  plan: {type: str, description: Run the drill only if its plan has this digest.}
  window: {type: str, description: Refuse to start the drill outside this time window.}
  vouched: {type: list, elements: path, description: Power-off attestations for the drill's lost sites.}
  exclude_application: {type: list, elements: str, description: Applications that the drill does not measure.}
  to: {type: str, description: "For a switchover: the new primaries' site. Nothing changes if they are there already."}
  repository: {type: str, description: "For a restore test: the only backup host or site to use."}
"""
EXAMPLES = """
- name: Cut off the primary's site
  govcloud_drill: {scenario: site-network-loss}
  register: drill
- name: Move the primaries back
  govcloud_drill: {operation: switchover, to: east}
"""
RETURN = """
verdict: {type: str, returned: if it ran or failed, description: "C(pass), C(fail) or C(unknown)."}
rto_s: {type: float, returned: if it ran, description: "The clients' longest outage, or the slowest restore; or null."}
rpo_rows: {type: int, returned: if it ran, description: Acknowledged rows that were lost; null if none were counted.}
report: {type: str, returned: if it ran, description: The path of the HTML report.}
plan: {type: list, returned: in check mode, description: The faults and steps.}
plan_sha256: {type: str, returned: in check mode, description: The plan's digest; null for a restore test.}
code: {type: str, returned: after an error, description: The stable error code.}
result: {type: dict, returned: if the command started, description: What the command prints with C(--json).}
"""
