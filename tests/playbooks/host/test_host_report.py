"""What a host tells `recover` about suspended processes and about the progress of its database."""

import errno
import itertools
import os
import socket
import sys
import time

import pytest

from dr_drills.repair.progress import MIN_COPIED_BYTES
from playbooks.host import host_report
from playbooks.host.host_report import InspectHost, UnitState, list_suspended_units, measure_work
from tests.playbooks.host.local_calls import LocalHosts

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


@pytest.fixture
def host(tmp_path, monkeypatch):
    """A folder that stands for the host's volume, metrics and sockets."""
    monkeypatch.chdir(tmp_path)
    settings = {"STALL_S": 0.6, "METRICS": tmp_path, "PROBE_LOCK": tmp_path / "lock", "POSTGRESQL_SOCKET": "socket"}
    for name, value in settings.items():
        monkeypatch.setattr(host_report, name, value)
    return tmp_path


@pytest.mark.parametrize(("step", "fault"), [(0, "disk-stalled"), (1, "")])
def test_blocked_write_is_a_stall_unless_other_writes_complete(host, monkeypatch, step, fault):
    """The probe returns although its write does not."""
    writes = itertools.count(step=step)
    monkeypatch.setattr(os, "fdatasync", lambda _: time.sleep(30))
    monkeypatch.setattr(host_report, "count_completed_writes", lambda _: next(writes))

    assert host_report.probe_volume(str(host), "") == fault


def test_report_arrives_although_a_write_stays_blocked(tmp_path):
    """A stalled write cannot be killed, so its process must not hold the call's output open."""
    prelude = f"""
import os, pathlib, time
from playbooks.host import host_report as report
report.STALL_S, report.PROBE_LOCK, report.METRICS = 0.3, pathlib.Path("{tmp_path}/lock"), pathlib.Path("{tmp_path}")
report.run = lambda *_: "Id=etcd.service\\nLoadState=loaded\\nActiveState=inactive\\nSubState=dead\\nUnitFileState=enabled"
report.count_completed_writes, report.read_certificate_end = lambda _: "7", lambda: 3 * 86400
os.kill, os.fdatasync = lambda _pid, _signal: pathlib.Path("{tmp_path}/pid").write_text(str(_pid)), lambda _: time.sleep(60)
"""
    call, began = InspectHost(["etcd.service"], [], str(tmp_path), "", now=86400), time.monotonic()
    report = LocalHosts(lambda: [sys.executable], prelude).call("db-1", call)
    os.kill(int((tmp_path / "pid").read_text()), 9)

    assert time.monotonic() - began < 50
    assert report.units == {"etcd.service": UnitState("inactive", "dead")}
    assert (list(report.volume_faults.values()), report.certificate_days) == (["disk-stalled"], 2)


@pytest.mark.parametrize(("number", "faults"), [(errno.EIO, ["disk-failing"]), (errno.ENOSPC, [])])
def test_write_error_is_a_fault_unless_the_volume_is_full(host, monkeypatch, number, faults):
    """A reboot does not help a full volume."""

    def fail(_):
        raise OSError(number, "")

    monkeypatch.setattr(os, "fdatasync", fail)
    monkeypatch.setattr(host_report, "STALL_S", 30)

    assert list(host_report.describe_disks([str(host)], str(host))[1].values()) == faults


def test_database_hangs_if_it_is_silent_or_a_running_watch_says_so(host):
    """A stopped database does not hang, and a stopped watch is not believed."""
    for age_s, hang in ((0, "replication-hung"), (60, "")):
        stamp = f'govcloud_stall_watch_timestamp_seconds{{component="postgresql"}} {time.time() - age_s:.0f}\n'
        write(
            host / "govcloud_stall_postgresql.prom",
            stamp + 'govcloud_write_stalled_seconds{cause="replication-hung"} 9',
        )
        assert host_report.find_database_hang() == hang
    with socket.create_server("socket", family=socket.AF_UNIX):
        assert host_report.find_database_hang() == "postgresql-hung"
