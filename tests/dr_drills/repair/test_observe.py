"""How the inspector combines the hosts' reports with the polls of the databases."""

from unittest.mock import MagicMock

import pytest

from dr_drills.repair import observe
from tests.topology.planning.sites import OPERATOR
from tests.topology.planning.truth import SimulatedCloud
from topology.planning.cluster_state import Tristate
from topology.planning.recovery import diagnose_service


@pytest.mark.parametrize(("report", "situation"), [(MagicMock(), "well"), (None, "nobody-answers")])
def test_polls_without_a_response_are_repeated_only_if_a_host_reports(monkeypatch, report, situation):
    silent = well = SimulatedCloud().observe(OPERATOR)
    for site in well.sites:
        silent = silent.with_site(site, reached=Tristate.NO)
    polls = iter((silent, well))
    monkeypatch.setattr(observe, "observe_stable_states", lambda _: {"db": next(polls)})
    for name in ("build_failover_tools", "build_nova_power", "check_health", "cloud_budget", "probe_clients"):
        monkeypatch.setattr(observe, name, MagicMock())
    inspector = observe.CloudInspector(MagicMock(), MagicMock())
    monkeypatch.setattr(inspector, "_inspect_hosts", lambda: (MagicMock(report=report),))

    assert diagnose_service(inspector.observe().worlds["db"]).situation == situation
