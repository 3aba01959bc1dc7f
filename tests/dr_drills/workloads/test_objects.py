"""How a drill counts test objects and reports them."""

from pathlib import Path

import pytest

from commands.drill.summary import summarize_run, summary_table
from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.files import derive_report
from dr_drills.workloads import objects
from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.http_client import ProbeClient
from inventories.derive import derive_inventory
from inventories.fleet import Fleet, Host
from tests.dr_drills.evidence.report.folders import good_run
from tests.dr_drills.evidence.report.runs import attempts, site_lost
from tests.inventories import clouds

TRIED = (
    Attempt("c", "a", 0.0, 1.0, AttemptOutcome.ACKNOWLEDGED),
    Attempt("c", "b", 9.0, 10.0, AttemptOutcome.INDETERMINATE),
)


@pytest.mark.parametrize(
    ("sites", "lost", "verdict"),
    [
        ("there there there", 0, "pass"),
        ("there there dark", 0, "pass"),
        ("there gone gone", 0, "fail"),
        ("gone gone gone", 1, "fail"),
        ("damaged damaged gone", 1, "fail"),
        ("gone gone dark", 0, "unknown"),
        ("there dark dark", 0, "unknown"),
    ],
)
def test_object_must_be_intact_at_two_sites(
    monkeypatch: pytest.MonkeyPatch, sites: str, lost: int, verdict: str
) -> None:
    """An unreachable site proves nothing, and an unacknowledged write is not a loss."""
    servers = Fleet.from_variables(derive_inventory(clouds.hosts()).variables).of_kind("object-store")
    states = dict(zip(servers, sites.split(), strict=True))

    def copy_at(_: ProbeClient, server: Host, name: str) -> bytes | None:
        if states[server] == "dark":
            raise NoAnswer(Text("dark", "dark"))
        return {"there": objects.generate_content("a"), "damaged": b"other", "gone": None}[states[server]]

    monkeypatch.setattr(objects, "get_local_object", copy_at)
    ledger = objects.ObjectUploader(servers, ProbeClient(None, 1.0), "run").verify_objects(TRIED)
    report = build_drill_report(site_lost({"objects": [ledger]}), (), attempts())

    assert (ledger["lost"], ledger["longest_pause_s"], report["verdict"]) == (lost, 8.0, verdict)
    assert "2 of 3" in str(summary_table(summarize_run(report, verdict, "")))


def test_audit_detects_missing_object_log(tmp_path: Path) -> None:
    """The journal records the log's digest."""
    findings = derive_report(good_run(tmp_path / "run", objects_sha256="0" * 64))["chain"]["findings"]

    assert [finding["rule"] for finding in findings] == ["V10"]
