"""Which faults are recorded when the process dies while applying them."""

from pathlib import Path

import pytest

from lab.wan import reconcile
from lab.wan.faults import NetworkFault
from lab.wan.wiring import Wiring

OLD, NEW = (NetworkFault("cut", "link", name) for name in ("unicom", "telecom"))


class Killed(BaseException):
    """The end of a controller."""


@pytest.fixture
def wiring(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Wiring:
    """Return a lab in which one line is cut; nothing of it is in the kernel."""
    wired = Wiring(tmp_path, {}, {})
    monkeypatch.setattr(reconcile, "_update_routes", lambda *_: None)
    reconcile.reconcile_wan(wired, faults=[OLD])
    return wired


@pytest.mark.parametrize(("asked", "noted"), [((OLD, NEW), {OLD, NEW}), ((), {OLD}), ((NEW,), {OLD, NEW})])
def test_killed_reconcile_records_every_possibly_active_fault(
    wiring: Wiring, monkeypatch: pytest.MonkeyPatch, asked: tuple[NetworkFault, ...], noted: set[NetworkFault]
) -> None:
    """A fault is recorded before it is applied and until it is removed, so the next heal finishes."""

    def die(*_: object) -> None:
        raise Killed

    monkeypatch.setattr(reconcile, "_update_routes", die)
    with pytest.raises(Killed):
        reconcile.reconcile_wan(wiring, faults=asked)
    assert set(reconcile.read_faults(wiring.run)) == noted


@pytest.mark.parametrize("asked", [(OLD, NEW), (), (NEW,)])
def test_completed_reconcile_records_the_requested_faults(wiring: Wiring, asked: tuple[NetworkFault, ...]) -> None:
    """Repeating it changes nothing."""
    for _ in range(2):
        reconcile.reconcile_wan(wiring, faults=asked)
        assert reconcile.read_faults(wiring.run) == asked


def test_prefix_goes_to_the_site_that_announced_it_last(tmp_path: Path) -> None:
    """A failover moves the route although the first site still announces it, and a failback moves it back."""
    rounds = (("a", "a"), ("ab", "b"), ("ab", "b"), ("b", "b"), ("ab", "a"), ("b", "b"), ("", None))
    for sites, owner in rounds:
        announced = {site: ["10.9.0.0/24"] if site in sites else [] for site in "ab"}
        assert reconcile.choose_prefix_owners(tmp_path / "order.json", announced).get("10.9.0.0/24") == owner
