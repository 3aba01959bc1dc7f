"""The catch-up service skips a run only while a real server replicates and nothing has changed."""

import os
import subprocess

import pytest

from playbooks.controller.host_package import build_host_package
from tests.playbooks.host.database.database_host import replicated_pair, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(os.geteuid()), reason="it changes to the user postgres")]


def list_due(server, folder):
    """Return whether each of two consecutive runs is due. The clock is left out, because it forces a run at times."""
    script = build_host_package()["patroni_catchup_due"].replace("/ 120", "* 0")
    script = script.replace("/var/lib/postgresql", str(folder)).replace("/run/", f"{folder}/{server.port}-")
    environ = {"PATH": os.environ["PATH"], "PGHOST": str(server.root), "PGPORT": str(server.port)}
    return [not subprocess.run(["sh", "-c", script], env=environ, timeout=60, check=False).returncode for _ in range(2)]


def test_run_is_due_after_a_change_and_while_replication_is_broken(tmp_path):
    """A new marker file, a saved copy and its review each count as a change."""
    (tmp_path / "15").mkdir()
    with replicated_pair() as (primary, replica):
        wait_for(replica, "SELECT status = 'streaming' FROM pg_stat_wal_receiver")
        assert list_due(primary, tmp_path) == list_due(replica, tmp_path) == [True, False]
        (tmp_path / "15/rewind-failed").touch()
        assert list_due(replica, tmp_path) == [True, False]

        (tmp_path / "diverged/timeline-2").mkdir(parents=True)
        assert list_due(replica, tmp_path) == [True, False]
        (tmp_path / "diverged/timeline-2/reviewed").touch()
        assert list_due(replica, tmp_path) == [True, False]

        replica.stop()
        wait_for(primary, "SELECT NOT active FROM pg_replication_slots")
        assert list_due(primary, tmp_path) == list_due(replica, tmp_path) == [True, True]

        primary.stop()
        replica.start()
        assert list_due(replica, tmp_path) == [True, True]
