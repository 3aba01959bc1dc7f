"""Waits end on lack of progress, however long the work takes."""

import itertools
import os
from collections.abc import Iterator
from types import SimpleNamespace

import pytest

from playbooks.host.database import patroni_progress
from playbooks.host.database.patroni_progress import wait_with_progress
from playbooks.host.database.patroni_rest import Refused


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Give the module a clock on which each pause takes ten seconds."""
    fake = SimpleNamespace(now=0.0, monotonic=lambda: fake.now, sleep=lambda _: setattr(fake, "now", fake.now + 10))
    monkeypatch.setattr(patroni_progress, "time", fake)
    return fake


def test_wait_outlasts_its_timeout_while_there_is_progress(clock: SimpleNamespace, capsys) -> None:
    """Each step is printed in the form that the playbook runner shows."""
    copied = itertools.count(1)

    wait_with_progress("stuck", lambda: clock.now >= 3600, 180, lambda: {"{} MiB": next(copied)})

    assert capsys.readouterr().out.splitlines()[-1] == "progress: 360 MiB"


@pytest.mark.parametrize("copied", [itertools.repeat(3), itertools.cycle([1, 2, 3])])
def test_wait_ends_when_work_stands_still_or_keeps_restarting(clock: SimpleNamespace, copied: Iterator[int]) -> None:
    """The error says how far the work came."""
    with pytest.raises(Refused, match=r"stuck.*3 MiB"):
        wait_with_progress("stuck", lambda: clock.now >= 3600, 180, lambda: {"{} MiB": next(copied)})
    assert 180 <= clock.now <= 200


def test_flush_is_measured_by_the_writes_of_its_disk(tmp_path, monkeypatch) -> None:
    """The kernel writes on behalf of `sync`, whose own counters stand still."""
    device = tmp_path.stat().st_dev
    stat = tmp_path / f"{os.major(device)}:{os.minor(device)}/stat"
    stat.parent.mkdir()
    stat.write_text("1 0 8 0 5 0 6144 0")
    monkeypatch.setattr(patroni_progress, "DISKS", tmp_path)
    monkeypatch.setattr(patroni_progress, "DATA", tmp_path / "main")
    monkeypatch.setattr(patroni_progress, "list_processes", lambda: [(tmp_path, f"sync -f {tmp_path} {stat}")])

    assert list(patroni_progress.measure_node(SimpleNamespace(status=dict)).values()) == [3]
