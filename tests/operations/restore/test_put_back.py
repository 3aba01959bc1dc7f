"""The parallel put-back from a repository host to a primary, and its interruption, on a real PostgreSQL server."""

import json
import os
import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from govcloud.errors import OutcomeUnknown, OutsideFailed
from operations.restore import postgresql_transfer
from operations.restore.plan import plan_changes
from operations.restore.postgresql_scratch import ScratchCopy
from playbooks.controller.calls import RunningCall
from playbooks.host import calls
from playbooks.host.backup import restore_scratch, restore_stream
from playbooks.host.backup.restore_pull import PullDump
from playbooks.host.backup.restore_tables import ChecksumTables, Server
from playbooks.host.backup.restore_types import (
    PutBack,
)
from tests.operations.restore.local_service import OneServer
from tests.operations.restore.test_postgresql_transfer import installed
from tests.playbooks.host.local_calls import LocalHosts, build_service
from topology.kinds.object_store import RESTORE_PORTS

__all__ = ["installed"]
pytestmark = pytest.mark.slow
# While a role named after a gate exists, loading waits at that gate.
SCHEMA = """SET search_path = public;
CREATE FUNCTION pass(gate text) RETURNS bool LANGUAGE sql AS
    'SELECT count(pg_sleep(250)) = 0 FROM pg_roles WHERE rolname = gate';
CREATE FUNCTION visit(n int, gate text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN n <> 9 OR pass(gate); END$$;
CREATE TABLE deeds (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY CHECK (visit(id, 'rows')), gone int, t text,
    twice int GENERATED ALWAYS AS (2 * id) STORED);
INSERT INTO deeds (t) SELECT E'王\\n\\\\.\\n' || n FROM generate_series(1, 3000) n; ALTER TABLE deeds DROP gone;
CREATE TABLE annex () INHERITS (deeds); INSERT INTO annex VALUES (0, 'inherited');
CREATE TYPE mood AS ENUM ('calm');
CREATE TABLE "Odd *" (deed int REFERENCES deeds, moods mood[]) PARTITION BY HASH (deed);
CREATE TABLE "Odd * 0" PARTITION OF "Odd *" FOR VALUES WITH (MODULUS 1, REMAINDER 0);
INSERT INTO "Odd *" SELECT id, '{calm}' FROM ONLY deeds; CREATE INDEX ON "Odd *" (moods);
CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM deeds; CREATE INDEX ON deeds (visit(id, 'indexes'));
GRANT SELECT ON deeds TO permits; COMMENT ON CONSTRAINT deeds_pkey ON deeds IS 'a comment';
"""
OTHERS = "SELECT pid FROM pg_stat_activity WHERE application_name = 'govcloud-restore' AND pid <> pg_backend_pid()"
COUNT = "SELECT count(*) FROM ONLY public.deeds WHERE t IS NOT NULL"


@pytest.fixture(scope="module")
def filled(installed: Server) -> Server:
    installed.ask(SCHEMA, "past")
    return installed


@pytest.fixture
def server(filled: Server) -> Server:
    filled.ask("DROP ROLE IF EXISTS rows, indexes; DROP DATABASE IF EXISTS govcloud_kept_1_live")
    filled.ask("DROP DATABASE IF EXISTS live WITH (FORCE); CREATE DATABASE live TEMPLATE past")
    filled.ask("SET search_path = public; UPDATE deeds SET t = NULL WHERE id > 1", "live")
    return filled


def plan_request(server: Server, table: str = "") -> PutBack:
    then, now = ({"live": server.tables(name, table)[1]} for name in ("past", "live"))
    definition = restore_scratch.define_database(server, "past")
    return PutBack(**vars(plan_changes(then, now, table)[0]), stamp="1", definition=definition, sequence_oids={})


def wait_until(holds: Callable[[], object]) -> None:
    until = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < until
        time.sleep(0.2)


def record_calls(monkeypatch: pytest.MonkeyPatch) -> list[RunningCall]:
    started, begin = list[RunningCall](), RunningCall.begin
    monkeypatch.setattr(RunningCall, "begin", lambda call, *more: (started.append(call), begin(call, *more)))
    return started


def dump_sorted(server: Server, database: str) -> list[str]:
    lines = restore_scratch.run(["pg_dump", *server.address(database)]).splitlines()
    return sorted(line for line in lines if "restrict " not in line)


def test_sliced_database_equals_its_source(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    """pg_dump is the judge of rows, sequences, indexes, grants and comments. Both COPY formats are used."""
    started = record_calls(monkeypatch)

    OneServer(server.socket).copy("past", plan_request(server))

    assert sorted("binary" in copy for copy in started[1].call.source.slices.values()) == [False] * 2 + [True] * 3
    assert dump_sorted(server, "live") == dump_sorted(server, "past")
    assert server.ask("TABLE public.counted", "live") == "3001"


@pytest.mark.parametrize(
    ("primary", "change", "why"),
    [
        ("another", {}, "not offered"),
        pytest.param("primary", {"archive": "unknown"}, "not offered", marks=pytest.mark.extended),
        pytest.param("primary", {"host": "another"}, "certificate", marks=pytest.mark.extended),
        ("primary", {"objects": ""}, "differs from the restored"),
    ],
    ids=["offered to another host", "wrong token", "wrong repository", "part missing"],
)
def test_wrong_transfer_changes_nothing(server: Server, monkeypatch: pytest.MonkeyPatch, primary, change, why) -> None:
    """Each host checks the other's name, and the primary verifies what it has loaded."""
    monkeypatch.setattr(postgresql_transfer, "PullDump", lambda own, source: PullDump(own, replace(source, **change)))

    with pytest.raises(OutsideFailed, match=why):
        OneServer(server.socket).copy("past", plan_request(server), primary)

    assert server.ask(COUNT, "live") == "1"


@pytest.mark.parametrize(
    ("fault", "gate", "table"),
    [
        ("controller killed", "rows", ""),
        pytest.param("controller killed", "indexes", "", marks=pytest.mark.extended),
        pytest.param("controller killed", "rows", "deeds", marks=pytest.mark.extended),
        pytest.param("connection silent", "rows", "", marks=pytest.mark.extended),
        pytest.param("programs killed", "rows", "", marks=pytest.mark.extended),
    ],
)
def test_interrupted_put_back_leaves_nothing_running(
    server: Server, monkeypatch: pytest.MonkeyPatch, fault: str, gate: str, table: str
) -> None:
    """It showed progress until then. The live rows are unchanged, and the same request then succeeds."""
    service, request = OneServer(server.socket), plan_request(server, table)
    notes = service.notes
    server.ask(f"CREATE ROLE {gate}")
    with monkeypatch.context() as patch, ThreadPoolExecutor() as pool:
        started = record_calls(patch)
        patch.setattr(calls, "PULSE_SECONDS", 0.2)
        patch.setenv("PACE", "0.5 15")
        copying = pool.submit(service.copy, "past", request)
        wait_until(
            lambda: (
                (copying.done() and copying.result()) or (notes and server.ask(f"{OTHERS} AND wait_event = 'PgSleep'"))
            )
        )
        patch.setattr(RunningCall, "stop", lambda step: step.process.wait(120))  # the hosts get no help
        patch.setattr(RunningCall, "_write", lambda *_: None)
        for step in started:
            if fault == "controller killed":
                step.process.stdin.close()
            elif fault == "programs killed":
                os.killpg(step.process.pid, signal.SIGKILL)
        with pytest.raises((OutsideFailed, OutcomeUnknown) if table else OutsideFailed):
            copying.result(150)
    for step in started:
        step.stop()

    wait_until(lambda: not server.ask(OTHERS))
    assert all(step.process.returncode == (-9 if fault == "programs killed" else 0) for step in started)
    assert "loading rows" in notes[0].en
    assert server.ask(COUNT, "live") == "1"
    assert bool(server.ask("SELECT 1 FROM pg_database WHERE datname ~ 'restoring'")) is (fault == "programs killed")
    server.ask(f"DROP ROLE {gate}")
    service.copy("past", request)
    assert server.ask(COUNT, "live") == "3000"


@pytest.mark.extended
def test_checksums_show_progress_and_end_with_the_controller(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    """The table takes little space, but a long time to print. Its float makes the checksum use the text form."""
    server.ask("CREATE TABLE public.vast AS SELECT 1e131000 AS n, 0::float8 FROM generate_series(1, 1000000)", "live")
    shown = list[calls.Progress]()
    monkeypatch.setenv("PACE", "0.5 60")

    with OneServer(server.socket).hosts.start("primary", ChecksumTables("live"), shown.append):
        wait_until(lambda: shown)

    wait_until(lambda: not server.ask(OTHERS))
    assert shown[0].phase == "checksums"


@pytest.mark.parametrize(
    ("ending", "code"),
    [
        ("exit 255", "dump-load-failed"),
        ('echo "$0"; exit 255', "dump-load-unconfirmed"),
        ("""echo '{"error": ["other-revision", "1"]}'""", "host-version-differs"),
    ],
    ids=["before the confirmation", "after the confirmation", "older host"],
)
def test_lost_loader_is_reported(ending: str, code: str) -> None:
    """The exit code 255 is that of ssh when its connection fails."""
    offer = json.dumps({"interim": {"host": "store", "address": "127.0.0.1"}})
    commands = iter((["sh", "-c", 'echo "$0"', offer], ["sh", "-c", ending, '{"interim": null}']))
    service, change = (
        build_service(LocalHosts(commands.__next__)),
        PutBack("replace-database", "live", {}, overwrites=True, room=0),
    )

    with pytest.raises((OutsideFailed, OutcomeUnknown)) as raised:
        postgresql_transfer.copy_to_primary(service, ScratchCopy("store", "past", ""), "primary", change)

    assert raised.value.code == code


def test_firewalls_open_the_ports_that_hosts_use() -> None:
    """Host programs cannot import the topology's constant."""
    assert restore_stream.PORTS == RESTORE_PORTS
