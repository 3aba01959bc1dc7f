"""Signatures are verified against the approvers list that taking the drill lock downloads."""

from contextlib import contextmanager

from dr_drills.drills import active_run, drill
from dr_drills.drills.planning import DrillOptions, PlannedRun
from govcloud.errors import GateRefused
from tests.dr_drills.drills import test_gates
from tests.dr_drills.drills.test_gates import plan_drill, raises_code, write_approval

tools = test_gates.tools


def test_approver_who_is_removed_by_the_download_is_refused(tools, monkeypatch):
    """The earlier, read-only download gives up after 3 s, and so may have left the old list in place."""
    planned, downloads = plan_drill(tools), []
    options = DrillOptions(approval=write_approval(tools, planned.digest), allow_data_loss=True)

    @contextmanager
    def download(*_):
        listed = tools.deployed.path.with_suffix(".approvers")
        downloads.append(listed.write_text(listed.read_text().replace("chen.jing", "li.na")))
        yield

    monkeypatch.setattr(active_run, "hold_shared_state_for_recovery", download)
    monkeypatch.setattr(PlannedRun, "environment", None)
    for gate in ("build_scope_facts", "require_injectable_faults", "require_executable_plan"):
        monkeypatch.setattr(drill, gate, lambda *_: {})

    with raises_code(GateRefused, "approver-not-authorized"), drill.start_drill(planned, options):
        pass
    assert downloads
