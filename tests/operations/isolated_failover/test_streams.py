"""Tests of moving data through the controller, with local programs in place of ssh."""

import sys
import time
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed
from operations.isolated_failover import streams
from operations.isolated_failover.postgresql import DatabaseSource
from operations.isolated_failover.streams import HostCommand, pipe_commands, send_files
from tests.playbooks.host.local_calls import LocalHosts

MEGABYTE = ("head", "-c", "1000000", "/dev/zero")


def here(*argv: str) -> HostCommand:
    return HostCommand(LocalHosts(lambda: [sys.executable]), "host", argv)


def test_pipe_delivers_everything_at_a_bounded_rate(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The bound protects the production host that is read."""
    monkeypatch.setattr(streams, "MAX_BYTES_PER_SECOND", 5_000_000)
    began = time.monotonic()
    pipe_commands(here(*MEGABYTE), here("tee", str(tmp_path / "copy")), "db", lambda _: None)
    assert time.monotonic() - began >= 0.2
    assert (tmp_path / "copy").stat().st_size == 1_000_000


@pytest.mark.parametrize(
    ("source", "target"),
    [
        (("sh", "-c", "echo half; exit 1"), ("cat",)),
        (MEGABYTE, ("sh", "-c", "printf 'pg_restore: error: bad\\nCONTEXT: row of a citizen\\n' >&2; exit 1")),
        (MEGABYTE, ("true",)),
        (("sleep", "30"), ("cat",)),
    ],
)
def test_pipe_fails_if_either_end_fails_or_stalls(source, target, monkeypatch: pytest.MonkeyPatch) -> None:
    """The error quotes no row."""
    monkeypatch.setattr(streams, "STALL_TIMEOUT_S", 0.1 if source[0] == "sleep" else 30)
    with pytest.raises(OutsideFailed) as caught:
        pipe_commands(here(*source), here(*target), "db", lambda _: None)
    assert caught.value.code == "test-failover-copy-failed"
    assert "citizen" not in caught.value.what.en


def test_sent_key_is_private_and_program_is_executable(tmp_path: Path) -> None:
    """Texts and local files arrive unchanged."""
    files = {"/etc/host.key": "密钥", "/usr/sbin/tool": Path(__file__), "/etc/ca.crt": ""}
    send_files(here("tar", "-x", "-m", "-p", "-C", str(tmp_path)), files, "host")
    assert [(tmp_path / path[1:]).stat().st_mode & 0o777 for path in files] == [0o600, 0o755, 0o644]
    assert (tmp_path / "etc/host.key").read_text(encoding="utf-8") == "密钥"


@pytest.mark.parametrize(
    ("source", "current_at", "age_s"),
    [
        (DatabaseSource("replica", ""), 997.5, 2.5),
        (DatabaseSource("replica", ""), 1000.2, 0.0),
        (DatabaseSource("replica", ""), None, None),
        (DatabaseSource("repository", "", 900.0, 500.0), 860.0, 40.0),
        (DatabaseSource("repository", "", 900.0, 500.0), None, 400.0),
    ],
)
def test_age_of_data_counts_until_the_source_was_read(source: DatabaseSource, current_at, age_s) -> None:
    """The time that a restore takes does not add to it, and an unknown age is not zero."""
    assert source.compute_age({"now": 1000.0, "current_at": current_at}) == age_s
