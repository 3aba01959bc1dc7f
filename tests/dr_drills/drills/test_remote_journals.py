"""Drill journals in etcd: verifying against their heads, and fetching unfinished runs."""

from dataclasses import replace
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from dr_drills.drills.remote_journals import fetch_open_runs, load_journal_replicas
from dr_drills.evidence.journal.event import EventKind, build_next_event
from dr_drills.evidence.journal.file import HEAD, Journal, read_events
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.replication import ReplicationTargets
from govcloud.text import Text
from inventories.operator_credentials import OperatorCredentials
from playbooks.controller.deployed_cloud import open_cloud
from tests.dr_drills.evidence.journal.conftest import Trio
from tests.dr_drills.pretence import AUTHORITY, OPERATOR

pytestmark = pytest.mark.slow

CLOUD, RUN = "testcity", "switchover-20261122T020000Z"


@pytest.fixture
def run(trio: Trio, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the directory of a finished run whose etcd is available."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    keys = OperatorCredentials(AUTHORITY.certificate, OPERATOR, {})
    monkeypatch.setattr("dr_drills.drills.remote_journals.issue_operator_credentials", lambda *_: keys)
    folder = tmp_path / "stacks" / CLOUD / "drills" / RUN
    with Journal.begin(
        folder, RUN, {"cloud": CLOUD}, targets=ReplicationTargets.from_clusters([trio.quorum()])
    ) as journal:
        journal.append(EventKind.RUN_ENDED, "", verdict="pass")
        journal.flush()
    return folder


def verify(run: Path) -> int:
    return run_cli(cli.app, ["report", "verify", str(run), "--head-from", "etcd"])


def test_intact_journal_verifies_against_etcd_head(run: Path) -> None:
    """The local journal matches the replicated head."""
    assert verify(run) == 0


def test_truncated_journal_fails_against_etcd_head(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The head in etcd exposes the truncation even if the local head is removed."""
    first, _ = (run / JOURNAL).read_bytes().splitlines(keepends=True)
    (run / JOURNAL).write_bytes(first)
    (run / HEAD).unlink()

    assert verify(run) == 1
    assert "V06" in capsys.readouterr().out


def test_rewritten_journal_fails_against_etcd_head(run: Path) -> None:
    """A valid hash chain with the same run name has a different head."""
    began, ended = read_events(run)
    forged = build_next_event(began, ended.at, ended.clock_s, EventKind.RUN_ENDED, "", {"verdict": "fail"})
    (run / JOURNAL).write_bytes(began.to_line() + forged.to_line())
    (run / HEAD).unlink()

    assert verify(run) == 1


def test_verify_exits_5_when_etcd_is_unavailable(run: Path, trio: Trio) -> None:
    """Verification cannot pass without a head."""
    trio.stop(0, 1)

    assert verify(run) == 5


@pytest.mark.parametrize("facts", [{}, {"cloud": "../elsewhere"}, {"cloud": CLOUD, "stores": 7}])
def test_verify_exits_3_when_journal_has_no_replicas(facts: dict[str, object], run: Path) -> None:
    """The journal names no replica, or its cloud is unknown on this machine."""
    first = build_next_event(None, "2026-11-22T02:00:00.000Z", 1.0, EventKind.RUN_BEGAN, "", {"run": RUN, **facts})
    (run / JOURNAL).write_bytes(first.to_line())

    assert verify(run) == 3


def test_fetch_without_quorum_reports_runs_known_to_one_member(trio: Trio, tmp_path: Path) -> None:
    """Missing quorum neither blocks healing nor counts as "no open runs"."""
    result: list[Text] = []
    Journal.begin(tmp_path / "lost" / RUN, RUN, {"cloud": CLOUD}, targets=trio.elsewhere()).close()
    trio.stop(0, 1)

    unasked = fetch_open_runs(trio.elsewhere(), tmp_path / "new", "", result.append)

    assert ["cannot fetch" in text.en for text in result] == [True]
    assert unasked is not None
    assert unasked.remembered == (RUN,)
    assert f"govcloud drill resume TOPOLOGY {RUN} --break-glass" in unasked.build_error().fix.en
    assert fetch_open_runs(replace(trio.elsewhere(), quorum=None), tmp_path, "", result.append) is None


def test_cloud_without_credentials_has_no_replicas(
    topology_of_nobody: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """An unconfigured cloud is not an error."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    found = load_journal_replicas(open_cloud(topology_of_nobody, lambda _: None))
    assert found.quorum is None


@pytest.fixture
def topology_of_nobody() -> Path:
    return Path(__file__).parents[3] / "topology" / "quanzhou.yaml"
