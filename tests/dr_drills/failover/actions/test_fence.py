"""A fence counts only when the firewall rules are read back."""

from dr_drills.failover.actions.fence import fence_site, unfence_site
from govcloud.errors import OutsideFailed
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.fakes import FakeFencer
from tests.dr_drills.failover.actions.scripted import CONTEXT, LOST, step, tools
from topology.planning.shared_rules import FENCE, UNFENCE


def test_fence_succeeds_when_every_firewall_confirms() -> None:
    """Fencing is idempotent and can be undone."""
    action_tools, rules = tools(), FakeFencer()
    action_tools.fencer = rules
    for _ in range(2):
        fence_site(action_tools, LOST, CONTEXT, step(FENCE, "donghai"))
    assert rules.refused == {("anxi", "donghai"), ("changle", "donghai")}

    unfence_site(action_tools, LOST, CONTEXT, step(UNFENCE, "donghai"))
    assert not rules.refused


def test_fence_fails_when_one_firewall_does_not_confirm() -> None:
    """The error names the site that did not apply it."""
    action_tools = tools()
    action_tools.fencer = FakeFencer(deaf=frozenset({"changle"}))

    with raises_code(OutsideFailed, "fence-not-confirmed", ": changle$"):
        fence_site(action_tools, LOST, CONTEXT, step(FENCE, "donghai"))
