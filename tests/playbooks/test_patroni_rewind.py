"""Which ends of pg_rewind count as an interruption; tests/lab/test_year.py kills a real one."""

from __future__ import annotations

import fcntl

import pytest

import patroni_rewind
from patroni_rewind import main, was_interrupted

COPIES = "echo 'pg_rewind: need to copy 9 MB' >&2; "


@pytest.fixture
def rewind(tmp_path, monkeypatch):
    monkeypatch.setattr(patroni_rewind, "PROGRAMS", tmp_path)
    monkeypatch.setattr(patroni_rewind, "MARKER", tmp_path / "rewinding")

    def run(script, *words):
        (tmp_path / "pg_rewind").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "pg_rewind").chmod(0o755)
        return main(list(words))

    return run


@pytest.mark.parametrize(
    ("script", "code", "damaged"),
    [(COPIES + "exit 0", 0, False), ("exit 1", 1, False), (COPIES + "exit 1", 1, True), (COPIES + "kill $$", 1, True)],
)
def test_only_a_failure_while_copying_damages_the_data(rewind, script, code, damaged) -> None:
    """Damaged data are not rewound again; Patroni's check for the program still passes."""
    assert (rewind(script), was_interrupted()) == (code, damaged)
    assert rewind("exit 0") == int(damaged)
    assert (rewind("exit 0", "--help"), was_interrupted()) == (0, damaged)


def test_running_rewind_is_recorded_but_not_interrupted(rewind) -> None:
    """The marker is there and locked before pg_rewind starts."""
    path = patroni_rewind.MARKER
    assert rewind(f"test -e {path} && ! flock -n {path} true") == 0
    with path.open("w") as marker:
        fcntl.flock(marker, fcntl.LOCK_EX)
        assert not was_interrupted()
    assert was_interrupted()
