"""Finds commit times in the WAL of a real server."""

import subprocess
import time

import pytest

from dr_drills.incidents.postgresql import FIND_COMMITS_SCRIPT, format_wal_time, parse_commits
from tests.dr_drills.pretence import certified
from tests.dr_drills.workloads.server import running


@pytest.mark.slow
def test_first_commit_after_a_time_and_the_last_are_found_across_files():
    """The newest file has no commit, as on an idle server that archives its WAL."""
    with running(certified("127.0.0.1")) as server:

        def find(since):
            paths = (server.folder / "data" / "pg_wal", server.programs / "pg_waldump")
            argv = ["sh", "-c", FIND_COMMITS_SCRIPT, "find", *paths, "16", format_wal_time(since)]
            return parse_commits(subprocess.check_output(argv, text=True, timeout=30), since)

        times = []
        for number in range(3):
            server.admin(f"CREATE TABLE t{number} (n int)")
            times.append(time.time())
            server.admin("SELECT pg_switch_wal()")
        (first, last), newest = find(times[0]), find(None)

    assert times[0] < first < times[1] < last < times[2]
    assert newest == [last]
