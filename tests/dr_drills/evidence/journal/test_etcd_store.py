"""Tests the journal on a real etcd cluster: one controller at a time, resuming elsewhere, and loss of quorum."""

import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.etcd_store import (
    DRILL_LOCK_KEY,
    EtcdHeadDestination,
    build_event_key,
    build_events_prefix,
    build_head_key,
    parse_intact_events,
    read_etcd_head,
    split_into_batches,
)
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import HEAD, Journal, read_events
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.lock_holder import Superseded
from dr_drills.evidence.journal.replication import ReplicationTargets, fetch_runs
from dr_drills.evidence.journal.verify import verify_journal
from govcloud.errors import GateRefused, GovcloudError
from playbooks.host.etcd_api import build_put_op, encode_base64
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.journal.conftest import ADDRESSES, TTL_S, Trio
from tests.dr_drills.evidence.journal.test_verify import build_chain
from tests.repository.sources import ROOT

pytestmark = pytest.mark.slow

RUN = "run-1"
CUT = {"fault": "cut", "target": {"kind": "site", "name": "donghai"}}


def begin_journal(folder: Path, trio: Trio, run: str = RUN) -> Journal:
    return Journal.begin(folder / run, run, {"cloud": "testcity"}, targets=trio.elsewhere())


def resume_journal(folder: Path, trio: Trio, run: str = RUN) -> Journal:
    return Journal.resume(folder / run, {"operator": "lin"}, targets=trio.elsewhere())


def list_file_kinds(folder: Path, run: str = RUN) -> list[str]:
    return [event.kind for event in read_events(folder / run)]


def list_etcd_kinds(trio: Trio, run: str = RUN) -> list[str]:
    """Return the event kinds that etcd has for a run, after checking their hash chain."""
    raw = b"".join(entry.text.encode() + b"\n" for entry in trio.quorum().get_prefix(build_events_prefix(run)))
    return [event.kind for event in parse_intact_events(raw, run)]


@contextmanager
def run_other_controller(folder: Path, trio: Trio, ending: str, boot: str = "") -> Iterator[subprocess.Popen[str]]:
    """Run a controller in a subprocess and yield it once it has written its fault intent."""
    arguments = [str(folder / RUN), str(trio.folder), str(trio.client), ",".join(ADDRESSES), str(TTL_S), boot, ending]
    argv = [sys.executable, "-m", "tests.dr_drills.evidence.journal.controller", *arguments]
    with subprocess.Popen(argv, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            assert process.stdout.readline() == "written\n"
            yield process
        finally:
            process.kill()


def steal_lock(trio: Trio, text: str = "{}") -> None:
    """Replace the drill lock, as another controller does after the lease expires."""
    quorum = trio.quorum()
    quorum.call("kv/deleterange", {"key": encode_base64(DRILL_LOCK_KEY)})
    quorum.transact([], [build_put_op(DRILL_LOCK_KEY, text)])


def test_append_is_stored_in_the_file_and_in_etcd(trio: Trio, tmp_path: Path) -> None:
    """Both have an intent, and etcd has the head, before `append` returns."""
    with begin_journal(tmp_path, trio) as journal:
        journal.append(EventKind.FAULT_INTENT, "cut-site", **CUT)
        in_etcd = list_etcd_kinds(trio)
        head = read_etcd_head(trio.quorum(), RUN)
        assert head == journal.head

    assert in_etcd == list_file_kinds(tmp_path) == [EventKind.RUN_BEGAN, EventKind.FAULT_INTENT]
    assert verify_journal((tmp_path / RUN / JOURNAL).read_bytes(), head) == ()
    assert trio.quorum().get_key(DRILL_LOCK_KEY) is None


def test_begin_is_refused_while_another_controller_runs(trio: Trio, tmp_path: Path) -> None:
    """The error names the other controller, and no journal is created."""
    with run_other_controller(tmp_path / "a", trio, "stay", boot="far") as first:
        with pytest.raises(GateRefused, match=f"drill run-1.*pid {first.pid}"):
            begin_journal(tmp_path / "b", trio, "run-2")
        assert not (tmp_path / "b" / "run-2" / JOURNAL).exists()


def test_resume_is_refused_while_the_controller_is_alive(trio: Trio, tmp_path: Path) -> None:
    """A lease that is being renewed shows that its holder is alive."""
    with run_other_controller(tmp_path / "a", trio, "stay", boot="far") as first:
        assert fetch_runs(trio.quorum(), tmp_path / "b") == (RUN,)
        with pytest.raises(GateRefused, match=f"pid {first.pid}"):
            resume_journal(tmp_path / "b", trio)


def test_resume_elsewhere_after_kill_waits_for_the_lease(trio: Trio, tmp_path: Path) -> None:
    """Another machine takes over the whole run from etcd once the dead controller's lease expires."""
    with run_other_controller(tmp_path / "a", trio, "die", boot="far") as first:
        assert first.wait(10) == -9
    assert fetch_runs(trio.quorum(), tmp_path / "b") == (RUN,)
    began = time.monotonic()
    with resume_journal(tmp_path / "b", trio) as journal:
        waited = time.monotonic() - began
        assert [event.kind for event in journal.events] == [
            EventKind.RUN_BEGAN,
            EventKind.FAULT_INTENT,
            EventKind.RESUMED,
        ]

    assert 0.3 < waited < TTL_S + 3
    assert list_etcd_kinds(trio) == list_file_kinds(tmp_path / "b")


def test_resume_here_after_kill_does_not_wait(trio: Trio, tmp_path: Path) -> None:
    """A lock holder on this machine whose process is gone is replaced at once."""
    with run_other_controller(tmp_path, trio, "die") as first:
        first.wait(10)
    began = time.monotonic()
    with resume_journal(tmp_path, trio):
        assert time.monotonic() - began < 2

    assert list_etcd_kinds(trio) == [EventKind.RUN_BEGAN, EventKind.FAULT_INTENT, EventKind.RESUMED]


def test_expired_lock_is_acquired_again_if_still_free(trio: Trio, tmp_path: Path) -> None:
    """The run continues, and etcd misses no event."""
    with begin_journal(tmp_path, trio) as journal:
        entry = trio.quorum().get_key(DRILL_LOCK_KEY)
        assert entry
        trio.quorum().call("lease/revoke", {"ID": entry.lease})
        journal.append(EventKind.STEP_INTENT, "s1", step="s1")
        assert journal.flush()
        again = trio.quorum().get_key(DRILL_LOCK_KEY)
        assert again
        assert again.created > entry.created

    assert list_etcd_kinds(trio)[-1] == EventKind.STEP_INTENT


def test_lease_is_renewed_while_nothing_is_written(trio: Trio, tmp_path: Path) -> None:
    """The lock survives a hold phase of any length."""
    with begin_journal(tmp_path, trio):
        before = trio.quorum().get_key(DRILL_LOCK_KEY)
        time.sleep(TTL_S + 1.5)

        assert before
        assert trio.quorum().get_key(DRILL_LOCK_KEY) == before


def test_append_after_another_took_over_is_refused(trio: Trio, tmp_path: Path) -> None:
    """A controller that lost the lock writes nothing more to etcd, not even heal intents."""
    with begin_journal(tmp_path, trio) as journal:
        steal_lock(trio)
        with pytest.raises(Superseded):
            journal.append(EventKind.FAULT_INTENT, "cut-site", **CUT)
        with pytest.raises(Superseded):
            journal.append(EventKind.HEAL_INTENT, "cut-site", **CUT)

    assert list_etcd_kinds(trio) == [EventKind.RUN_BEGAN]


def test_quorum_loss_does_not_block_the_run(trio: Trio, tmp_path: Path) -> None:
    """The loss and the return are each recorded once, and etcd catches up afterwards."""
    with begin_journal(tmp_path, trio) as journal:
        trio.stop(0, 1)
        began = time.monotonic()
        journal.append(EventKind.FAULT_INTENT, "cut-site", **CUT)
        first = time.monotonic() - began
        began = time.monotonic()
        for _ in range(20):
            journal.append(EventKind.STEP_INTENT, "s1", step="s1")
            journal.append(EventKind.HEAL_INTENT, "cut-site", **CUT)
        rest = time.monotonic() - began
        trio.heal()
        assert journal.flush(15)
        journal.append(EventKind.RUN_ENDED, "", verdict="pass")

    assert first < 1.0
    assert rest < 1.0
    assert list_file_kinds(tmp_path).count(EventKind.STORE_LOST) == 1
    assert list_file_kinds(tmp_path)[-2:] == [EventKind.STORE_BACK, EventKind.RUN_ENDED]
    assert list_etcd_kinds(trio) == list_file_kinds(tmp_path)


def test_journal_reaches_etcd_with_one_member_down(trio: Trio, tmp_path: Path) -> None:
    """Two of three members are a quorum."""
    with begin_journal(tmp_path, trio) as journal:
        trio.stop(2)
        for _ in range(3):
            journal.append(EventKind.STEP_DONE, "s1", step="s1")
            time.sleep(0.5)
        assert journal.flush()

    assert list_etcd_kinds(trio)[-1] == EventKind.STEP_DONE


def test_close_without_quorum_returns_in_time(trio: Trio, tmp_path: Path) -> None:
    """The controller that resumes the run uploads the missing events."""
    journal = begin_journal(tmp_path, trio)
    trio.stop(0, 1)
    journal.append(EventKind.HEAL_INTENT, "cut-site", **CUT)
    began = time.monotonic()
    journal.close()
    assert time.monotonic() - began < 15
    trio.heal()
    with resume_journal(tmp_path, trio):
        pass

    assert list_etcd_kinds(trio) == list_file_kinds(tmp_path)
    assert EventKind.HEAL_INTENT in list_etcd_kinds(trio)


def test_resume_without_quorum_continues_with_the_file(trio: Trio, tmp_path: Path) -> None:
    """Healing after a crash does not wait for an unreachable etcd."""
    begin_journal(tmp_path, trio).close()
    trio.stop(0, 1)
    began = time.monotonic()
    with resume_journal(tmp_path, trio) as journal:
        journal.append(EventKind.HEAL_INTENT, "cut-site", **CUT)
        assert time.monotonic() - began < 6
        assert journal.events[1].data["store"]["reach"] == "away"


def test_resume_completes_a_truncated_file_from_etcd(trio: Trio, tmp_path: Path) -> None:
    """The lost lines are restored, and the incomplete line is recorded."""
    with begin_journal(tmp_path, trio) as journal:
        journal.append(EventKind.FAULT_INTENT, "cut-site", **CUT)
        journal.append(EventKind.FAULT_INJECTED, "cut-site", **CUT)
    file = tmp_path / RUN / JOURNAL
    lines = file.read_bytes().splitlines(keepends=True)
    file.write_bytes(lines[0] + lines[1][:40])
    (tmp_path / RUN / HEAD).unlink()

    with resume_journal(tmp_path, trio) as journal:
        assert [event.kind for event in journal.events][1:] == [
            EventKind.FAULT_INTENT,
            EventKind.FAULT_INJECTED,
            EventKind.TORN_TAIL,
            EventKind.RESUMED,
        ]
    assert list_etcd_kinds(trio) == list_file_kinds(tmp_path)


def test_resume_sets_diverged_local_events_aside(trio: Trio, tmp_path: Path) -> None:
    """The journal in etcd wins; the local events are kept as evidence and their fault is carried over."""
    begin_journal(tmp_path / "a", trio).close()
    fetch_runs(trio.quorum(), tmp_path / "b")
    with Journal.resume(tmp_path / "a" / RUN, {}) as cut_off:
        cut_off.append(EventKind.FAULT_INTENT, "cut-site", **CUT)
    with resume_journal(tmp_path / "b", trio) as other:
        other.append(EventKind.STEP_DONE, "s1", step="s1")
    with resume_journal(tmp_path / "a", trio) as journal:
        *_, resume_event, fault = journal.events

    assert resume_event.data["set_aside"]["events"] == 2
    assert fault.data["set_aside"] == 2
    assert len((tmp_path / "a" / RUN / resume_event.data["set_aside"]["file"]).read_bytes().splitlines()) == 2
    assert list_etcd_kinds(trio) == list_file_kinds(tmp_path / "a")
    assert EventKind.STEP_DONE in list_etcd_kinds(trio)


def test_corrupt_journal_in_etcd_does_not_block_resume(trio: Trio, tmp_path: Path) -> None:
    """The resume event records why etcd was not used."""
    begin_journal(tmp_path, trio).close()
    entry = trio.quorum().get_key(build_event_key(RUN, 0))
    assert entry
    trio.quorum().transact([], [build_put_op(entry.key, entry.text.replace("testcity", "thatcity"))])

    with resume_journal(tmp_path, trio) as journal:
        etcd_status = journal.events[1].data["store"]
    with raises_code(GovcloudError, "journal-corrupt") as corrupt:
        list_etcd_kinds(trio)
    assert (etcd_status["reach"], etcd_status["why"]) == ("away", corrupt.value.what.en)


def test_fetch_downloads_unfinished_runs_or_the_named_one(trio: Trio, tmp_path: Path) -> None:
    """An existing local journal is not overwritten."""
    with begin_journal(tmp_path / "a", trio) as journal:
        journal.append(EventKind.RUN_ENDED, "", verdict="pass")
    begin_journal(tmp_path / "a", trio, "run-2").close()

    assert fetch_runs(trio.quorum(), tmp_path / "b") == ("run-2",)
    assert fetch_runs(trio.quorum(), tmp_path / "b", RUN) == (RUN,)
    assert fetch_runs(trio.quorum(), tmp_path / "b", RUN) == ()
    assert list_file_kinds(tmp_path / "b") == list_file_kinds(tmp_path / "a")


def test_head_in_a_single_site_etcd_is_read_back(trio: Trio, tmp_path: Path) -> None:
    """The head of the last phase is stored separately from the journal."""
    alone = EtcdClient("alone", ADDRESSES[2:], trio.quorum().keys)
    with Journal.begin(
        tmp_path / RUN, RUN, {}, targets=ReplicationTargets(copies=(EtcdHeadDestination(alone),))
    ) as journal:
        journal.append(EventKind.PHASE_ENDED, "gate", phase="gate")
        assert journal.flush() == ("alone",)

        assert read_etcd_head(alone, RUN) == journal.head
    assert read_etcd_head(alone, "run-2") is None


def test_large_backlog_is_written_in_batches(trio: Trio, tmp_path: Path) -> None:
    """A long backlog does not fit into one etcd transaction."""
    with begin_journal(tmp_path, trio) as journal:
        for _ in range(200):
            journal.append(EventKind.STEP_DONE, "s1", step="s1", words="字" * 4000)
        assert journal.flush(20)

    assert list_etcd_kinds(trio) == list_file_kinds(tmp_path)
    assert len(list(split_into_batches(build_chain(200)))) == 4


def test_head_key_names_the_last_event(trio: Trio, tmp_path: Path) -> None:
    """A remote verifier can find the head without knowing the journal's length."""
    begin_journal(tmp_path, trio).close()
    entry = trio.quorum().get_key(build_head_key(RUN))

    assert entry
    assert '"kind": "run-began"' in entry.text
