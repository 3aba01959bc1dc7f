"""The usage file after crashes, damage and concurrent use."""

import signal
import subprocess
import sys
from pathlib import Path

import pytest

from govcloud.errors import GovcloudError
from operations.usage.readings import Caveat, UsageReading
from operations.usage.store import LoadSample, UsageStore, open_usage_store
from tests.operations.usage.county import record_servers

KILLED_WRITER = """
import os, pathlib, sys
from operations.usage.store import *

class FatalResults(dict):
    def items(self):
        servers = {str(n): MeteredResource("x", "health", "east", {"vcpu_hour": 1}) for n in range(2000)}
        yield "east/servers", UsageReading(250, servers)
        os.kill(os.getpid(), 9)

with open_usage_store(pathlib.Path(sys.argv[1]), for_recording=True) as store:
    store._database.execute("PRAGMA cache_size = 1")
    store.add_readings(250, FatalResults())
"""


def find_error_code(path: Path, *, for_recording: bool = False) -> str:
    with pytest.raises(GovcloudError) as raised, open_usage_store(path, for_recording=for_recording):
        pass
    return raised.value.code


def test_half_written_reading_is_undone_and_made_up_for(tmp_path: Path) -> None:
    """The writer is killed after part of its transaction has reached the file."""
    path = tmp_path / "county.sqlite"
    with open_usage_store(path, for_recording=True) as store:
        record_servers(store, 100, 200)
    before = path.read_bytes()

    killed = subprocess.run([sys.executable, "-c", KILLED_WRITER, path], check=False, timeout=120)

    assert killed.returncode == -signal.SIGKILL
    assert path.read_bytes() != before
    with open_usage_store(path, for_recording=True) as store:
        record_servers(store, 300)
        assert [(one.start, one.end) for one in store.list_spans(0, 999)] == [(100, 300)] * 4


def test_unusable_files_are_refused_with_their_cause(store: UsageStore, tmp_path: Path) -> None:
    """A damaged file is not overwritten."""
    path, damaged = tmp_path / "usage" / "county.sqlite", tmp_path / "damaged"
    damaged.write_text("not a database")

    assert find_error_code(path) == find_error_code(tmp_path / "missing") == "usage-not-recorded"
    assert find_error_code(path, for_recording=True) == "usage-recording-busy"
    assert find_error_code(damaged, for_recording=True) == "usage-file-unusable"
    assert damaged.read_text() == "not a database"
    store._database.execute("PRAGMA user_version = 2")
    assert find_error_code(path) == "usage-format-unsupported"


def test_restarts_and_long_gaps_are_not_measured_as_idle_time(store: UsageStore) -> None:
    """Only the first and the third interval count."""
    for sample in ((0, 500, 1), (100, 550, 300), (200, 5, 1), (300, 205, None), (90000, 206, 1)):
        store.add_load_samples({"a": LoadSample(*sample)})

    assert store.sum_loads(0) == {"a": (200, 250, 2, 100, 300)}


def test_department_without_a_project_gets_one_caveat_for_the_whole_time(store: UsageStore) -> None:
    """The caveat ends with the last reading that missed the project."""
    for at in (100, 200, 300, 400):
        caveats = [("unmeasured", "east/roads")] if at < 400 else []
        store.add_readings(at, {"east/servers": UsageReading(at, {}, {}, caveats)})

    assert store.list_caveats()[1:] == [Caveat("unmeasured", "east/roads", 100, 300)]
