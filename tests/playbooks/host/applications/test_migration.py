"""The `migrate` hook's coordination, on a real PostgreSQL server."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from playbooks.host.applications import migration
from playbooks.host.applications.migration import MIGRATION, Migration
from playbooks.host.applications.records import PostgresRecords
from playbooks.host.applications.reporting import InstallFailed
from tests.playbooks.host.applications.hosts import build_settings


def fail_hook() -> None:
    raise InstallFailed("hook", "it failed")


def test_one_host_migrates_while_the_others_wait(connect) -> None:
    """A later deployment migrates only for a version that has not been migrated."""
    events = []

    def deploy(host: str, version: str = "v1", deployment: str = "first") -> None:
        def hook() -> None:
            time.sleep(1.5)
            events.append(version)

        Migration(connect(), version, host, deployment, 60, 60).run(hook)
        events.append("continued")

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(deploy, ["east", "west", "far"]))
    deploy("west", "v2", "second")
    deploy("east", "v1", "third")

    assert events == ["v1", "continued", "continued", "continued", "v2", "continued", "continued"]


def test_delayed_host_migrates_only_if_no_other_does(connect) -> None:
    """The host at the DR site is first, and still leaves the hook to the other."""
    runs = []
    with ThreadPoolExecutor(1) as pool:
        far = pool.submit(Migration(connect(), "v1", "far", "first", 60, 60, 60).run, lambda: runs.append("far"))
        time.sleep(0.5)
        Migration(connect(), "v1", "east", "first", 60, 60).run(lambda: runs.append("east"))
        far.result()
    Migration(connect(), "v2", "far", "second", 60, 60, 0.5).run(lambda: runs.append("far"))

    assert runs == ["east", "far"]


def test_failed_migration_is_retried_by_the_next_deployment_only(connect) -> None:
    """The other hosts of the same deployment fail without running it."""
    runs = []
    with pytest.raises(InstallFailed):
        Migration(connect(), "v1", "east", "first", 60, 60).run(fail_hook)
    with pytest.raises(InstallFailed, match="east"):
        Migration(connect(), "v1", "west", "first", 60, 60).run(lambda: runs.append("first"))
    Migration(connect(), "v1", "west", "second", 60, 60).run(lambda: runs.append("second"))

    assert runs == ["second"]


@pytest.mark.parametrize(("host", "timeout", "wait"), [("east", 600, 0), ("west", 2, 2)])
def test_abandoned_migration_is_resumed(connect, monkeypatch, host: str, timeout: int, wait: int) -> None:
    """Its own host resumes at once. Another waits for the time limit, until which the hook may still be running."""
    monkeypatch.setattr(migration, "ABANDON_MARGIN_S", 0)
    store, started, runs = connect(), time.monotonic(), []
    running = {"version": "v1", "host": "east", "deployment": "first", "timeout": timeout}
    store.swap(store.read(), MIGRATION, {"running": running})

    Migration(store, "v1", host, "second", 10, 10).run(lambda: runs.append(time.monotonic() - started))

    assert len(runs) == 1
    assert runs[0] >= wait


def test_result_is_recorded_after_the_connection_was_lost(connect, shared_pair) -> None:
    """A failover during the hook does not make it run again."""
    end_sessions = "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'desk'"
    Migration(connect(), "v1", "east", "first", 60, 60).run(lambda: shared_pair[0].query(end_sessions))

    Migration(connect(), "v1", "west", "first", 60, 60).run(fail_hook)


def test_migration_does_not_run_without_its_database(tmp_path) -> None:
    """The wait ends with an error about the need."""
    with pytest.raises(InstallFailed) as raised:
        Migration(PostgresRecords(f"host={tmp_path}"), "v1", "east", "first", 600, 1).run(fail_hook)

    assert raised.value.code == "needs"


def test_new_debian_release_is_a_new_version_of_the_program(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its packages are newer, so the migrate hook must run again."""
    versions = set()
    for release in ("12", "13", "12"):
        monkeypatch.setattr("platform.freedesktop_os_release", lambda release=release: {"VERSION_ID": release})
        versions.add(build_settings().version)

    assert len(versions) == 2
