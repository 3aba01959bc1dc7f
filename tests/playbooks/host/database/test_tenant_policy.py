"""Whom the tenant watch blames, in situations that are too large or too long for a test server."""

from collections import Counter
from pathlib import Path

import pytest

from playbooks.host.database import tenant_policy as policy
from playbooks.host.database.tenant_policy import Overuse
from playbooks.host.database.tenant_usage import Session, WalPosition, measure_temporary_files

MB = 1 << 20
OFFENDER, OTHER = 100, 200


def test_leak_is_blamed_rather_than_a_larger_dump() -> None:
    """Nothing is ended while the table has room."""
    sessions = [Session(1, OTHER, locks=26000), Session(2, OFFENDER, locks=9000, advisory_locks=9000)]

    assert list(policy.judge_locks(sessions, 20000, lambda: True)) == [Overuse(OFFENDER, "locks", [2])]
    assert list(policy.judge_locks(sessions, 20000, lambda: False)) == [Overuse(OFFENDER, "locks")]


def test_nobody_is_blamed_for_a_server_that_is_too_small_for_all() -> None:
    """Each of 35 roles takes an equal share."""
    sessions = [Session(n, n, locks=1000) for n in range(35)]

    assert not list(policy.judge_locks(sessions, 20000, lambda: True))
    assert not list(policy.judge_memory(sessions, dict.fromkeys(range(35), 100 * MB), 4096 * MB, 0))


def test_very_long_transaction_is_ended_unless_it_is_a_dump_or_a_waiting_commit() -> None:
    """One that is an hour old is only reported."""
    sessions = [
        *(Session(pid, pid, horizon_seconds=seconds) for pid, seconds in enumerate((30, 3600, 86400))),
        Session(3, 3, horizon_seconds=86400, is_dump=True),
        Session(4, 4, horizon_seconds=86400, is_committing=True),
    ]

    assert {one.role: list(one.pids) for one in policy.judge_transactions(sessions)} == {1: [], 2: [2], 3: []}


@pytest.mark.parametrize(("free", "ended"), [(500, ()), (90, [7])])
def test_temporary_files_end_a_session_only_when_space_runs_out(tmp_path: Path, free: int, ended: list[int]) -> None:
    """The files of a parallel query count for its leader."""
    folder = tmp_path / "base/pgsql_tmp"
    (folder / "pgsql_tmp7.0.fileset").mkdir(parents=True)
    for name, size in {"pgsql_tmp7.1": 100, "pgsql_tmp7.0.fileset/0.0": 100, "pgsql_tmp8.0": 150}.items():
        (folder / name).write_bytes(bytes(size))
    sessions, used = [Session(7, OFFENDER), Session(8, OTHER)], measure_temporary_files(tmp_path)

    assert list(policy.judge_temporary_files(sessions, used, 1000, free)) == [
        Overuse(OFFENDER, "temporary-files", ended)
    ]


@pytest.mark.parametrize(
    ("replicated", "expected"),
    [
        ((1, 11, 21, 31), True),
        ((1, 80, 160, 240), False),
        ((1, 11, 21, 21), False),
        ((1, 100, 101, 102), False),
        ((0,) * 4, False),
    ],
    ids=["slow", "keeps-up", "stalled", "briefly-slow", "absent"],
)
def test_standby_is_outrun_only_while_it_works(replicated: tuple[int, ...], *, expected: bool) -> None:
    """The primary writes 100 MB a second."""
    history = [WalPosition(at, (1 + 100 * at) * MB, size * MB or None) for at, size in enumerate(replicated)]

    assert policy.is_standby_outrun(history) == expected


def test_wal_of_a_data_flow_is_not_blamed_on_the_owner_of_its_target() -> None:
    """Both write to the same database."""
    flow, owner = Session(1, 300, 5, horizon_seconds=20), Session(2, OTHER, 5, horizon_seconds=2)

    assert list(policy.judge_wal([flow, owner], Counter({5: MB}), is_harmful=True)) == [Overuse(300, "wal", [1])]
