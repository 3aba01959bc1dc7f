"""Tests resuming without etcd quorum: from one member's data, and only with two people's signatures."""

from dataclasses import dataclass
from pathlib import Path

import pytest

from dr_drills.evidence.approvals.break_glass import (
    compute_break_glass_digest,
    read_newest_member_journal,
    resume_without_quorum,
)
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.local import JOURNAL
from govcloud.errors import GateRefused
from govcloud.parallel import NoAnswer
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.journal.conftest import ADDRESSES, Trio
from tests.dr_drills.evidence.journal.test_etcd_store import (
    CUT,
    RUN,
    begin_journal,
    list_etcd_kinds,
    list_file_kinds,
    resume_journal,
)

pytestmark = pytest.mark.slow


@dataclass(frozen=True)
class Signature:
    who: str
    digest: str
    key: str


def test_break_glass_with_quorum_is_refused(trio: Trio, tmp_path: Path) -> None:
    """The normal way to resume still works then."""
    begin_journal(tmp_path, trio).close()

    with raises_code(GateRefused, "break-glass-unnecessary"):
        resume_without_quorum(tmp_path / RUN, trio.quorum(), (), {})


@pytest.mark.parametrize(
    "signers",
    [
        (),
        (("lin", "k1"),),
        (("lin", "k1"), ("lin", "k2")),
        (("lin", "k1"), ("chen", "k1")),
        (("lin", "k1"), ("", "k2")),
    ],
)
def test_break_glass_without_two_people_is_refused(
    signers: tuple[tuple[str, str], ...], trio: Trio, tmp_path: Path
) -> None:
    """A repeated name or key counts once, and no journal is written."""
    with begin_journal(tmp_path / "a", trio) as journal:
        digest = compute_break_glass_digest(RUN, journal.events[-1])
    trio.stop(0, 1)

    with raises_code(GateRefused, "break-glass-signatures-missing"):
        resume_without_quorum(
            tmp_path / "b" / RUN, trio.quorum(), [Signature(who, digest, key) for who, key in signers], {}
        )
    assert not (tmp_path / "b" / RUN / JOURNAL).exists()


def test_break_glass_resumes_from_the_surviving_member(trio: Trio, tmp_path: Path) -> None:
    """Two people sign its last event, and etcd later receives the longer journal."""
    with begin_journal(tmp_path / "a", trio) as journal:
        journal.append(EventKind.FAULT_INTENT, "cut-site", **CUT)
        head = journal.head
    trio.stop(0, 1)
    surviving = read_newest_member_journal(trio.quorum(), RUN)
    signed = [
        Signature(who, compute_break_glass_digest(RUN, surviving.events[-1]), f"key of {who}")
        for who in ("lin", "chen")
    ]
    with resume_without_quorum(tmp_path / "b" / RUN, trio.quorum(), signed, {"operator": "lin"}) as resumed:
        event = resumed.events[2]
        resumed.append(EventKind.STEP_DONE, "promote-dr", step="promote-dr")

    assert surviving.events[-1].digest == head.digest
    assert (event.kind, event.data["signed"], event.data["member"]) == (
        EventKind.BREAK_GLASS,
        ["lin", "chen"],
        ADDRESSES[2],
    )
    trio.heal()
    with resume_journal(tmp_path / "b", trio):
        pass
    assert list_etcd_kinds(trio) == list_file_kinds(tmp_path / "b")


def test_break_glass_supersedes_the_original_controller(trio: Trio, tmp_path: Path) -> None:
    """A fault that the original controller journaled meanwhile is carried over so that it gets healed."""
    journal = begin_journal(tmp_path / "a", trio)
    assert journal.flush()
    trio.stop(0, 1)
    surviving = read_newest_member_journal(trio.quorum(), RUN)
    signed = [
        Signature(who, compute_break_glass_digest(RUN, surviving.events[-1]), f"key of {who}")
        for who in ("lin", "chen")
    ]
    resume_without_quorum(tmp_path / "b" / RUN, trio.quorum(), signed, {}).close()
    journal.append(EventKind.FAULT_INTENT, "cut-site", **CUT)
    trio.heal()
    assert journal.flush(15)
    journal.close()
    with resume_journal(tmp_path / "b", trio) as resumed:
        fault = resumed.events[-1]

    assert (fault.kind, fault.data["target"]) == (EventKind.FAULT_INTENT, CUT["target"])
    assert list_etcd_kinds(trio) == list_file_kinds(tmp_path / "b")


def test_reading_the_journal_fails_if_no_member_responds(trio: Trio) -> None:
    """No journal is returned when all members are down."""
    trio.stop(0, 1, 2)

    with raises_code(NoAnswer, "journal-etcd-unavailable"):
        read_newest_member_journal(trio.quorum(), RUN)
