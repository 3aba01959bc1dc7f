"""The records of host programs survive a real loss of unflushed data."""

import fcntl
import os
import struct
import subprocess
from pathlib import Path
from threading import Event

import pytest

from playbooks.host import files
from playbooks.host.files import replace_file, replace_text, set_marker, try_lock
from playbooks.host.setup import desired_state, unit_inputs

EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)


def cut_power(volume: Path) -> None:
    """Drop all that the file system has not flushed, and mount it again."""
    assert volume.is_mount()
    descriptor = os.open(volume, os.O_RDONLY)
    fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
    os.close(descriptor)
    subprocess.run(["umount", volume], check=True, timeout=120)
    # Another mount namespace may still hold the old image's loop device.
    content = (image := volume.with_suffix(".img")).read_bytes()
    image.unlink()
    image.write_bytes(content)
    subprocess.run(["mount", "-o", "loop,commit=600,noauto_da_alloc", image, volume], check=True, timeout=120)


@pytest.fixture
def state(small_volume: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(desired_state, "PENDING", small_volume / "pending.json")
    monkeypatch.setattr(unit_inputs, "WRITES", small_volume / "writes.json")
    return small_volume


def test_replaced_file_survives_a_power_cut(small_volume: Path) -> None:
    """The later, unflushed replacement is lost, which shows that the cut is real."""
    path = small_volume / "new/folder/record"
    replace_file(path, "flushed", 0o640)
    replace_text(path, "unflushed")

    cut_power(small_volume)

    assert (path.read_text(), path.stat().st_mode & 0o777) == ("flushed", 0o640)


@pytest.mark.parametrize("wait_s", [None, 120])
def test_marker_and_its_removal_survive_a_power_cut(small_volume: Path, wait_s: int | None) -> None:
    """The leader guard's markers are in a folder that may be new too."""
    for exists in (True, False):
        set_marker(small_volume / "alone/7", exists=exists, wait_s=wait_s)
        cut_power(small_volume)

        assert (small_volume / "alone/7").exists() == exists


def test_marker_with_a_time_limit_returns_before_a_stalled_flush(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A failover must not wait for the disk."""
    resumed, flushed = Event(), Event()
    monkeypatch.setattr(files, "flush_path", lambda _: (resumed.wait(60), flushed.set()))

    set_marker(tmp_path / "marker", exists=True, wait_s=0.01)

    assert (tmp_path / "marker").exists()
    assert not flushed.is_set()
    resumed.set()
    assert flushed.wait(60)


def test_deployed_file_and_its_pending_handler_survive_a_power_cut(state: Path, tmp_path: Path) -> None:
    """The handler fails before the cut, so the next run must complete it."""
    file = {"path": str(state / "a.conf"), "content": "x" * 1700, "run": ["rm", str(tmp_path / "due")]}
    with pytest.raises(SystemExit):
        desired_state.ensure_files([file], dry=False)

    cut_power(state)
    (tmp_path / "due").touch()

    assert desired_state.ensure_files([file], dry=False) == []
    assert not (tmp_path / "due").exists()


def test_lock_is_refused_only_while_it_is_held(tmp_path: Path) -> None:
    """The second caller does not wait."""
    with try_lock(tmp_path / "lock") as first, try_lock(tmp_path / "lock") as second:
        assert (first, second) == (True, False)
    with try_lock(tmp_path / "lock") as third:
        assert third
