"""A real former primary is rewound only after the commits that may have been acknowledged are saved."""

import json

import pytest

from playbooks.host.database.patroni_wal import LOSSLESS_FOLDER
from tests.playbooks.host.database.database_host import check_as_postgres, replicated_pair, run_as_postgres, wait_for

pytestmark = pytest.mark.slow

IMPORTS = (
    "import sys\nfrom playbooks.host.database import patroni_discard as discard, patroni_diverged, patroni_rewind\n"
)
FULL_VOLUME = "patroni_diverged.RESERVED_BYTES = 1 << 60\n"
FLUSHED = "SELECT pg_current_wal_flush_lsn()"
METRICS = "print(*discard.list_metrics(), end='')"
RETRY = "discard.systemctl = print\ndiscard.retry_refused_rewind(None, is_waiting=True)"


@pytest.fixture
def diverged():
    with replicated_pair("wal_keep_size = 64MB") as (old, new):
        new.query("SELECT pg_promote()", "CHECKPOINT")
        old.query("CREATE TABLE acknowledged AS SELECT 7")
        old.stop()
        yield old, new


def run_python(server, code):
    return run_as_postgres("env", f"PYTHONPATH={server.root}", "python3", "-c", IMPORTS + code)


def rewind(old, new, setup=""):
    argv = ["-D", str(old.data), "--source-server", new.conninfo]
    return run_python(
        old, f"{setup}patroni_rewind.flush_data = print\nsys.exit(patroni_rewind.main({argv}))"
    ).returncode


def test_rewind_is_refused_until_there_is_space_for_the_copy(diverged) -> None:
    """The metrics report the refusal, and then the copy until it is reviewed."""
    old, new = diverged
    control = (old.data / "global/pg_control").read_bytes()

    assert rewind(old, new, FULL_VOLUME) == 1
    assert (old.data / "global/pg_control").read_bytes() == control
    assert run_python(old, METRICS).stdout == 'govcloud_rewind_refused{reason="no-space"} 1\n'
    assert not run_python(old, RETRY).stdout
    assert run_python(old, "discard.record_refusal({'needed': 1})\n" + RETRY).stdout == "try-restart patroni\n"

    assert rewind(old, new) == 0
    (copy,) = old.root.glob("diverged/timeline-*")
    assert run_as_postgres(copy / "query", "-Atc", "TABLE acknowledged").stdout == "7\n"
    (copy / "automatic").unlink()  # A recovery plan's copy has no such file.
    assert run_python(old, METRICS).stdout == f'govcloud_diverged_transactions{{path="{copy}"}} 1\n'
    (copy / "reviewed").touch()
    assert not run_python(old, METRICS).stdout


def test_space_metrics_predict_the_refusal(diverged) -> None:
    """A warning that used another rule than the save could stay silent until the incident."""
    old, new = diverged
    metrics = run_python(old, FULL_VOLUME + "print(*discard.list_space_metrics())").stdout.split()

    assert rewind(old, new, FULL_VOLUME) == 1
    refusal = json.loads((old.root / "diverged/.refused").read_text())
    assert metrics[:2] == ["govcloud_diverged_space_needed_bytes", str(refusal["needed"])]
    assert metrics[2] == "govcloud_diverged_space_free_bytes"
    assert int(metrics[3]) == pytest.approx(refusal["free"], rel=0.2)


def test_rewind_after_a_synchronous_failover_needs_no_copy(diverged) -> None:
    """Under load, every failover leaves unacknowledged commits on the old primary."""
    old, new = diverged
    check_as_postgres("install", "-D", "/dev/null", new.data / LOSSLESS_FOLDER / "2")

    assert rewind(old, new, FULL_VOLUME) == 0
    assert not list(old.root.glob("diverged/timeline-*"))


@pytest.mark.parametrize("is_promoted_too", [False, True])
def test_server_on_the_same_timeline_needs_a_copy_only_if_its_wal_differs(is_promoted_too) -> None:
    """Two promotions at the same position give equal histories."""
    with replicated_pair("wal_keep_size = 64MB") as (old, new):
        old.stop()
        new.query("SELECT pg_promote()", "CHECKPOINT", "CREATE TABLE later ()")
        check_as_postgres("touch", old.data / "standby.signal")
        old.configure("" if is_promoted_too else f"primary_conninfo = '{new.conninfo}'")
        old.start()
        if is_promoted_too:
            old.query("SELECT pg_promote()", "CREATE TABLE later (own int)")
        wait_for(old, f"NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= '{new.query(FLUSHED)}'")
        old.stop()

        assert rewind(old, new, FULL_VOLUME) == int(is_promoted_too)
        assert (old.root / "diverged/.refused").exists() is is_promoted_too
