"""A fence counts only when the firewall rules are read back."""

from __future__ import annotations

from dr_drills.failover.actions.fence import fence_site, unfence_site
from govcloud.errors import OutsideFailed
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.hostlike import Rules
from tests.dr_drills.failover.actions.scripted import CASE, LOST, step, tools
from topology.planning.shared_rules import FENCE, UNFENCE


def test_fence_succeeds_when_every_firewall_confirms() -> None:
    """Fencing is idempotent and can be undone."""
    made, rules = tools(), Rules()
    made.borders = rules
    for _ in range(2):
        fence_site(made, LOST, CASE, step(FENCE, "donghai"))
    assert rules.refused == {("anxi", "donghai"), ("changle", "donghai")}

    unfence_site(made, LOST, CASE, step(UNFENCE, "donghai"))
    assert not rules.refused


def test_fence_fails_when_one_firewall_does_not_confirm() -> None:
    """The error names the site that did not apply it."""
    made = tools()
    made.borders = Rules(deaf=frozenset({"changle"}))

    with raises_code(OutsideFailed, "fence-not-confirmed", ": changle$"):
        fence_site(made, LOST, CASE, step(FENCE, "donghai"))
