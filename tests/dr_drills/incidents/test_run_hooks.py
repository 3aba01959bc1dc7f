"""The run of a real recovery: it hurries, gives no drill's advice, and ends as it would have as a drill."""

from dataclasses import replace

import pytest

from dr_drills.drills.environment import RunListener
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.recovery.run import RecoveryRun
from tests.dr_drills.drills.simulated_cloud import FULL_APPROVALS, RUN, SERVICE, SimulatedCloud
from tests.dr_drills.recovery.test_run import CITY_FAILOVER
from tests.topology.planning.sites import CITY, DR


@pytest.mark.parametrize("is_incident", [True, False])
def test_incident_run_skips_gate_baseline_and_advice(tmp_path, is_incident):
    """The simulated clients leave no measurement, so the incident fails while its plan passes."""
    cloud = SimulatedCloud(tmp_path, DR, truth=replace(SimulatedCloud(tmp_path).truth, cut=frozenset(CITY)))
    facts = {"script": CITY_FAILOVER.document(), "scenario": "city-failover"}
    facts |= {"incident": {"seen_down": {SERVICE: 1.0}, "earlier": []}} if is_incident else {}
    notes = []
    environment = cloud.build_environment(RunListener(note=notes.append))
    with Journal.begin(tmp_path / RUN, RUN, facts, cloud.clock()) as journal:
        verdicts = [RecoveryRun(CITY_FAILOVER, environment, journal, FULL_APPROVALS).run() for _ in range(2)]
        phases = {event.row for event in journal.events if event.kind == EventKind.PHASE_BEGAN}
        ended = journal.events[-1].data

    assert (verdicts, cloud.truth.dr_leads) == (["pass", "pass"], True)
    assert (not phases & {"gate", "baseline"}, not notes) == (is_incident, is_incident)
    assert ended["verdict"] == ("fail" if is_incident else "pass")
