"""The attempt log survives the death of its writer."""

import os
import signal
import subprocess
import sys
from pathlib import Path
from threading import Thread

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dr_drills.workloads.attempt_log import AttemptLog, read_attempt_log
from govcloud.errors import GovcloudError, InputInvalid, OutsideFailed
from tests.dr_drills.workloads.attempting import BAD, GOOD, attempt

WRITER_SCRIPT = """
import sys, time
from pathlib import Path
from dr_drills.workloads.attempt_log import AttemptLog
from tests.dr_drills.workloads.attempting import attempt
record = AttemptLog(Path(sys.argv[1]))
for number in range(50):
    record.append(attempt(number, marker=f"m{number}"))
print("written", flush=True)
time.sleep(60)
"""


def test_log_round_trips_its_attempts(tmp_path: Path) -> None:
    """The order and any special characters are preserved."""
    attempts = (attempt(1.5, GOOD, marker="a"), attempt(2.25, BAD, marker="b", client="见证\n"))
    with AttemptLog(tmp_path / "attempts.jsonl") as record:
        for one in attempts:
            record.append(one)

    assert read_attempt_log(tmp_path / "attempts.jsonl") == attempts


def test_log_skips_torn_last_line_and_appends_after_it(tmp_path: Path) -> None:
    """A partial line is ignored, and the next attempt starts on a new line."""
    path = tmp_path / "attempts.jsonl"
    for number in range(2):
        with AttemptLog(path) as record:
            record.append(attempt(number, marker=f"m{number}"))
        path.write_bytes(path.read_bytes() + b'{"client":"c","mark')
        assert [one.marker for one in read_attempt_log(path)] == ["m0", "m1"][: number + 1]


@pytest.mark.slow
@given(st.integers(0, 400))
def test_log_truncated_anywhere_yields_a_prefix(tmp_path_factory: pytest.TempPathFactory, at: int) -> None:
    """Only complete attempts are read."""
    attempts = tuple(attempt(number, marker=f"m{number}") for number in range(3))
    path = tmp_path_factory.mktemp("cut") / "attempts.jsonl"
    with AttemptLog(path) as record:
        for one in attempts:
            record.append(one)
    whole = path.read_bytes()
    path.write_bytes(whole[:at])

    assert read_attempt_log(path) == attempts[: whole[:at].count(b"\n")]


def test_log_of_killed_writer_has_every_attempt(tmp_path: Path) -> None:
    """Attempts are not buffered in the process."""
    path = tmp_path / "attempts.jsonl"
    with subprocess.Popen([sys.executable, "-c", WRITER_SCRIPT, str(path)], stdout=subprocess.PIPE) as writer:
        assert writer.stdout
        assert writer.stdout.readline() == b"written\n"
        writer.send_signal(signal.SIGKILL)

    assert len(read_attempt_log(path)) == 50


def test_log_written_by_many_threads_has_whole_lines(tmp_path: Path) -> None:
    """Lines do not interleave."""

    def write() -> None:
        for _ in range(100):
            record.append(attempt(1.0))

    with AttemptLog(tmp_path / "attempts.jsonl") as record:
        threads = [Thread(target=write) for _ in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    assert len(read_attempt_log(tmp_path / "attempts.jsonl")) == 800


@pytest.mark.parametrize("line", [b"{}\n", b"no json\n", b'{"outcome":"perhaps"}\n', b"[1]\n"])
def test_corrupt_log_line_is_refused_with_its_number(tmp_path: Path, line: bytes) -> None:
    """A damaged log cannot serve as evidence."""
    path = tmp_path / "attempts.jsonl"
    with AttemptLog(path) as record:
        record.append(attempt(1.0))
    path.write_bytes(path.read_bytes() + line)

    with pytest.raises(InputInvalid) as caught:
        read_attempt_log(path)
    assert caught.value.where == f"{path}:2"


def test_unusable_log_error_names_its_path(tmp_path: Path) -> None:
    """The directory does not exist."""
    path = tmp_path / "none" / "attempts.jsonl"
    for use in (AttemptLog, read_attempt_log):
        with pytest.raises(GovcloudError) as caught:
            use(path)
        assert str(path) in caught.value.where


def test_log_on_full_disk_raises_on_close(tmp_path: Path) -> None:
    """The clients keep running, but the log is not taken as complete."""
    record = AttemptLog(tmp_path / "attempts.jsonl")
    full = os.open("/dev/full", os.O_WRONLY)
    os.dup2(full, record._file)
    os.close(full)
    record.append(attempt(1.0))

    with pytest.raises(OutsideFailed, match="no space left"):
        record.close()
