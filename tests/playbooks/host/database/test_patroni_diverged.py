"""Tests counting and saving the commits after a timeline fork, on the data of a real PostgreSQL server."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from playbooks.controller.calls import CallFailed, decode_reply, encode_call, read_loader
from playbooks.controller.host_package import read_needed_sources
from playbooks.host.database.patroni_diverged import find_fork, parse_lsn
from playbooks.host.database.patroni_diverged_calls import (
    BUSY,
    NO_SPACE,
    NOT_SAVED,
    CountDiverged,
    Divergence,
    DivergenceCall,
)

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin"), default=Path("/none"))
ACCOUNT: dict[str, Any] = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.geteuid() == 0 else {}


def run(*argv: str | Path, check: bool = True, stdin: str = "") -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        argv, input=stdin, capture_output=True, text=True, timeout=120, check=False, cwd="/", **ACCOUNT
    )
    assert not (check and done.returncode), done.stderr
    return done


def call_on_data(data: Path, call: DivergenceCall[Any], reserve: str = "1 << 20") -> Any:
    """Send a call with its code, as to a host without the package whose data directory is `data`."""
    sources = dict(read_needed_sources(type(call).__module__))
    sources["playbooks.host.paths"] += f'PROGRAMS, DATA = Path("{PROGRAMS}"), Path("{data}")\n'
    sources["playbooks.host.database.patroni_diverged"] += f"RESERVED_BYTES = {reserve}\n"
    order = encode_call(call, sources, is_supervised=False).decode()
    return decode_reply("db-1", call, run(call.interpreter, "-I", "-c", read_loader(), stdin=order).stdout)


@dataclass
class CrashedServer:
    """A server that lost power. `marks` are WAL positions: before row 2, before row 3, and after the last commit."""

    folder: Path
    marks: list[int]

    @property
    def data(self) -> Path:
        return self.folder / "15/main"

    def request(self, verb: str, remote: list[tuple[int, int]], reserve: str = "1 << 20") -> Divergence:
        return call_on_data(self.data, CountDiverged([list(one) for one in remote], saves=verb == "save"), reserve)

    def fork_at(self, mark: int) -> list[tuple[int, int]]:
        """Return the history of a DR site that was promoted at a mark; the first mark lies on timeline 1."""
        if mark == 0:
            return [(1, 0), (2, self.marks[0])]
        switch = parse_lsn((self.data / "pg_wal/00000002.history").read_text().split()[1])
        return [(1, 0), (2, switch), (3, self.marks[mark])]


@pytest.fixture(scope="module")
def original() -> Iterator[CrashedServer]:
    """Create rows 1 and 2 on timeline 1, fail over, then rows 3, 4 and an aborted row 5 on timeline 2."""
    if not (PROGRAMS / "initdb").exists():
        pytest.skip("no PostgreSQL server is installed here")
    with tempfile.TemporaryDirectory(dir="/dev/shm") as name:
        server = CrashedServer(Path(name), [])
        if ACCOUNT:
            shutil.chown(name, "postgres")
        run(PROGRAMS / "initdb", "--no-sync", "--wal-segsize=1", "-U", "postgres", server.data)
        options = f"-k {name} -h '' -c autovacuum=off -c wal_keep_size=64 -c max_connections=150"
        control = (PROGRAMS / "pg_ctl", "-D", server.data, "-l", f"{name}/log", "-o", options)

        def execute(*statements: str) -> None:
            argv = [f"-c{statement}" for statement in (*statements, "select pg_current_wal_insert_lsn()")]
            output = run(PROGRAMS / "psql", "-XAtq", "-h", name, "-U", "postgres", *argv).stdout
            server.marks.append(parse_lsn(output.split()[-1]))

        run(*control, "start")
        try:
            execute("create table receipts as select 1 as id")
            execute("insert into receipts values (2)")
            run("touch", server.data / "standby.signal")
            run(*control, "restart")
            run(*control, "promote")
            rows = ("insert into receipts values (3)", "select pg_switch_wal()", "insert into receipts values (4)")
            execute(*rows)
            execute("begin; insert into receipts values (5); select pg_switch_wal(); rollback")
        finally:
            run(*control, "stop", "-m", "immediate")
        yield server


@pytest.fixture
def server(original: CrashedServer) -> Iterator[CrashedServer]:
    with tempfile.TemporaryDirectory(dir="/dev/shm") as name:
        subprocess.run(["cp", "-a", f"{original.folder}/.", name], check=True, timeout=60)
        yield CrashedServer(Path(name), original.marks)


def test_commits_beyond_the_fork_are_counted_across_timelines(server: CrashedServer) -> None:
    """Three commits follow the first mark; only an aborted transaction follows the last commit."""
    early, late = server.request("count", server.fork_at(0)), server.request("count", server.fork_at(2))

    assert (early.transactions, early.exact) == (3, True)
    assert (late.transactions, late.exact) == (0, True)
    assert early.wal_bytes - late.wal_bytes == server.marks[2] - server.marks[0]


def test_server_behind_the_fork_has_nothing_to_save(server: CrashedServer) -> None:
    """The DR site received more than this standby did."""
    *common, (timeline, _) = server.fork_at(2)
    counted = server.request("count", [*common, (timeline, 1 << 32)])

    assert (counted.transactions, counted.wal_bytes, counted.exact) == (0, 0, True)


def test_count_is_not_exact_when_wal_after_the_fork_is_gone(server: CrashedServer) -> None:
    """The missing segment may contain commits, so the controller saves the data."""
    for segment in (server.data / "pg_wal").glob(f"*{server.marks[0] >> 20:016X}"):
        segment.unlink()

    assert not server.request("count", server.fork_at(0)).exact


def test_saved_copy_is_queryable_read_only_and_survives_a_wipe(server: CrashedServer) -> None:
    """It has every committed row, is made once, and is still reported when the original is gone."""
    control, remote = (server.data / "global/pg_control").read_bytes(), server.fork_at(0)
    saved = server.request("save", remote)
    query = (Path(saved.path) / "query", "-U", "postgres", "-Atc")

    assert run(*query, "select id from receipts order by 1").stdout.split() == ["1", "2", "3", "4"]
    assert "read-only" in run(*query, "delete from receipts", check=False).stderr
    assert (server.data / "global/pg_control").read_bytes() == control
    assert server.request("save", remote, reserve="1 << 60") == saved
    shutil.rmtree(server.data)
    assert server.request("count", remote) == saved


def test_save_without_space_reports_the_sizes_and_copies_nothing(server: CrashedServer) -> None:
    """The disk is not filled."""
    with pytest.raises(CallFailed) as failed:
        server.request("save", server.fork_at(0), reserve="1 << 60")

    needed, free = map(int, failed.value.detail.split())
    assert (failed.value.cause, needed > free) == (NO_SPACE, True)
    assert not list((server.folder / "diverged").glob("[!.]*"))


def test_copy_that_cannot_be_recovered_is_an_error(server: CrashedServer) -> None:
    """A copy that cannot be queried does not count as saved."""
    shutil.rmtree(server.data / "base/1")

    for cause in (BUSY, NOT_SAVED):
        with pytest.raises(CallFailed) as failed:
            server.request("save", server.fork_at(0))
        assert failed.value.cause == cause
    assert not list((server.folder / "diverged").glob("[!.]*"))


@pytest.mark.parametrize(
    ("history", "fork"),
    [([(1, 0)], 500), ([(1, 0), (2, 700)], 500), ([(1, 0), (2, 300)], 300), ([(1, 0), (2, 500), (3, 900)], 500)],
)
def test_fork_is_where_the_first_side_left_the_common_timeline(history: list[tuple[int, int]], fork: int) -> None:
    """A timeline with the same number and start as the DR site's is still a different one."""
    assert find_fork(history, [(1, 0), (2, 500)]) == fork
