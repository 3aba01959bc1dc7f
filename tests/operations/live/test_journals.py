"""Following another machine's run through a real etcd."""

from types import SimpleNamespace

import pytest

from dr_drills.evidence.journal.event import EventKind
from operations.live import journals
from tests.dr_drills.evidence.journal.conftest import members, trio
from tests.dr_drills.evidence.journal.test_etcd_store import CUT, RUN, begin_journal

__all__ = ["members", "trio"]


@pytest.mark.slow
def test_run_of_another_machine_is_running_only_while_it_holds_the_lock(trio, tmp_path, monkeypatch):
    """Its new events arrive, and nothing is written on this machine."""
    home, follower = SimpleNamespace(folder=tmp_path / "here"), journals.JournalFollower()
    target = SimpleNamespace(workspace=SimpleNamespace(home=home), fleet=True, keys=True)
    monkeypatch.setattr(journals, "build_etcd_clients", lambda *_: (trio.quorum(),))

    def observe():
        follower.read_etcd(target)
        return [(run.name, len(run.record.faults), run.is_running) for run in follower.list_runs(target)]

    with begin_journal(tmp_path / "there", trio) as journal:
        journal.flush()
        assert observe() == [(RUN, 0, True)]
        journal.append(EventKind.FAULT_INTENT, "cut", **CUT)
        journal.flush()
        assert observe() == [(RUN, 1, True)]

    assert observe() == [(RUN, 1, False)]
    assert not home.folder.exists()
