"""The health rules of a MySQL group."""

import time
from dataclasses import replace

import pytest

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kinds.mysql import RULES, GroupView
from tests.playbooks.host.mysql.test_group import NAMES, build_online

WAITING = {"needs_second_site": True, "is_waiting": True}


def judge(**changes):
    members = {name: build_online(name, is_serving=name == "north") for name in NAMES}
    members["south"] = replace(
        members["south"], backup=dict.fromkeys(("base", "until"), time.time())
    )  # once the primary
    for name, change in changes.items():
        members[name] = change if isinstance(change, Unknown) else replace(members[name], **change)
    view = GroupView("content", members, has_backups=True, dr_member="away")
    return {(rule.id, str(finding.verdict)) for rule in RULES for finding in rule.evaluate(view)}


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, set()),
        ({"north": {"is_serving": False}}, {("S42", "fail")}),
        ({"away": {"is_serving": True}}, {("S42", "fail")}),
        ({"north": Unknown(Text("timeout", "超时"))}, {("S42", "unknown"), ("S43", "unknown")}),
        ({"away": {"state": "RECOVERING"}}, {("S43", "fail")}),
        ({"north": {"members": {"north": "ONLINE", "south": "ONLINE"}}}, {("S43", "fail")}),
        ({"away": {"stall": "volume-stalled"}}, {("S43", "fail")}),
        ({"north": {"is_volume_full": True}}, {("S43", "fail")}),
        ({"away": {"applier_error": "Unknown table"}}, {("S43", "warning")}),
        ({"north": {"is_serving": False, "executed": ""}}, {("S42", "fail")}),
        ({"north": {"overuses": [{"owner": "a", "resource": "memory", "action": "ended"}]}}, {("S50", "warning")}),
        ({"north": WAITING | {"receivers": ["away", "south"]}}, set()),
        ({"north": WAITING | {"receivers": ["south"]}}, set()),
        ({"north": WAITING | {"receivers": ["south"]}, "away": {"receiver_error": "north: x"}}, {("S43", "fail")}),
        ({"north": WAITING | {"receivers": ["away"]}}, {("S43", "warning")}),
        ({"north": WAITING | {"receivers": ["south"], "unconfirmed_s": 1}}, set()),
        ({"north": WAITING | {"receivers": ["south"], "unconfirmed_s": 11}}, {("S43", "fail")}),
        ({"north": WAITING}, {("S43", "fail")}),
        ({"north": {"needs_second_site": True}}, {("S43", "fail")}),
        ({"north": {"needs_second_site": True, "permits": ["alone"]}}, set()),
        ({"away": {"lag_s": 31}}, {("S44", "fail")}),
        ({"south": {"backup": {"until": 1}}}, {("S45", "fail")}),
        ({"south": {"backup": {"until": 1e12, "base": 1}}}, {("S45", "warning")}),
        ({"north": {"unwritable": ["a.b"]}}, {("S46", "warning")}),
        ({"south": {"saved": [{"path": "x.sql", "transactions": 2}]}}, {("S47", "warning")}),
    ],
)
def test_each_fault_has_its_rule(changes, expected) -> None:
    """A member that calls itself online counts only if the primary agrees."""
    assert judge(**changes) == expected
