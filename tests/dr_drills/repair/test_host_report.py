"""What a host tells `recover` about suspended processes and about the progress of its database."""

import pytest

from dr_drills.repair.host_report import list_suspended_units, measure_work
from dr_drills.repair.progress import MIN_COPIED_BYTES

DATA = "var/lib/postgresql/15/main"


def write(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def has_advanced(before, after):
    return any(count > before[key] + MIN_COPIED_BYTES for key, count in after.items())


def test_unit_is_suspended_if_any_of_its_processes_is(tmp_path):
    """A process that a debugger holds has the state t, and is left alone."""
    for pid, (state, unit) in enumerate([("S", "patroni"), ("T", "patroni"), ("S", "etcd"), ("t", "pdns")]):
        write(tmp_path / f"{pid}/status", f"Name:\tx\nState:\t{state}\n")
        write(tmp_path / f"{pid}/cgroup", f"0::/system.slice/{unit}.service\n")

    assert list_suspended_units(tmp_path) == {"patroni.service"}


@pytest.mark.parametrize(
    ("command", "is_progress"),
    [
        ("/usr/lib/postgresql/15/bin/postgres\0--single\0-D", True),
        ("/usr/lib/postgresql/15/bin/pg_rewind\0--progress", True),
        ("sync\0--file-system", True),
        ("postgres: records: checkpointer", False),
    ],
)
def test_each_phase_of_a_rejoin_counts_as_progress(tmp_path, command, is_progress):
    """Routine work does not, or `recover` would wait forever."""
    readings = []
    for done_mb in (1, 9):
        write(tmp_path / "proc/7/io", f"rchar: {done_mb << 20}\nwchar: 0\n")
        write(tmp_path / "proc/meminfo", f"Dirty:  {10 - done_mb << 10} kB\nWriteback:  0 kB\n")
        readings.append(measure_work({"7": command}, tmp_path))

    assert has_advanced(*readings) is is_progress


@pytest.mark.parametrize("is_running", [False, True])
def test_archiving_is_progress_only_on_a_stopped_server(tmp_path, is_running):
    """A running primary archives all the time."""
    segment = write(tmp_path / DATA / "pg_wal/archive_status/1.ready")
    if is_running:
        write(tmp_path / DATA / "postmaster.pid")
    before = measure_work({}, tmp_path)

    segment.rename(segment.with_suffix(".done"))

    assert has_advanced(before, measure_work({}, tmp_path)) is not is_running
