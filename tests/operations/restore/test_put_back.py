"""The parallel put-back from a repository host to a primary, and its interruption, on a real PostgreSQL server."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from typing import Any

import pytest

from govcloud.errors import OutcomeUnknown, OutsideFailed
from govcloud.text import Text
from operations.restore import host_step
from operations.restore.host_step import HostStep
from operations.restore.plan import plan_changes
from playbooks.host.backup import restore_scratch, restore_stream
from playbooks.host.backup.restore_tables import Server
from tests.operations.restore.local_service import OneServer
from tests.operations.restore.test_transfer import installed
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


def plan_request(server: Server, table: str = "") -> dict[str, Any]:
    then, now = ({"live": server.tables(name, table)[1]} for name in ("past", "live"))
    definition = restore_scratch.definition(server.socket, "past")
    return asdict(plan_changes(then, now, table)[0]) | {"stamp": "1", "definition": definition}


def wait_until(holds: Callable[[], object]) -> None:
    until = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < until
        time.sleep(0.2)


def record_messages(monkeypatch: pytest.MonkeyPatch) -> list[tuple[HostStep, Any]]:
    sent, send = list[tuple[HostStep, Any]](), HostStep.send
    monkeypatch.setattr(HostStep, "send", lambda step, value: (sent.append((step, value)), send(step, value)))
    return sent


def dump_sorted(server: Server, database: str) -> list[str]:
    lines = restore_scratch.run(["pg_dump", *server.address(database)]).splitlines()
    return sorted(line for line in lines if "restrict " not in line)


def test_sliced_database_equals_its_source(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    """pg_dump is the judge of rows, sequences, indexes, grants and comments. Both COPY formats are used."""
    sent = record_messages(monkeypatch)

    OneServer(server.socket).copy("past", plan_request(server))

    assert sorted("binary" in copy for copy in sent[1][1]["source"]["slices"].values()) == [False] * 2 + [True] * 3
    assert dump_sorted(server, "live") == dump_sorted(server, "past")
    assert server.ask("TABLE public.counted", "live") == "3001"


@pytest.mark.parametrize(
    ("primary", "change", "why"),
    [
        ("another", lambda _: None, "not offered"),
        pytest.param(
            "primary", lambda source: source.update(archive="unknown"), "not offered", marks=pytest.mark.extended
        ),
        pytest.param(
            "primary", lambda source: source.update(host="another"), "certificate", marks=pytest.mark.extended
        ),
        ("primary", lambda source: source.update(objects=None), "differs from the restored"),
    ],
    ids=["offered to another host", "wrong token", "wrong repository", "part missing"],
)
def test_wrong_transfer_changes_nothing(server: Server, monkeypatch: pytest.MonkeyPatch, primary, change, why) -> None:
    """Each host checks the other's name, and the primary verifies what it has loaded."""
    send = HostStep.send
    monkeypatch.setattr(HostStep, "send", lambda step, value: (change(value.get("source", {})), send(step, value)))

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
    service, request, notes = OneServer(server.socket), plan_request(server, table), list[Text]()
    server.ask(f"CREATE ROLE {gate}")
    with monkeypatch.context() as patch, ThreadPoolExecutor() as pool:
        sent = record_messages(patch)
        patch.setattr(service, "note", notes.append)
        patch.setattr(host_step, "HEARTBEAT_SECONDS", 0.2)
        patch.setenv("MEASURE", "0.5")
        patch.setenv("SILENCE", "15")
        copying = pool.submit(service.copy, "past", request)
        wait_until(
            lambda: (
                (copying.done() and copying.result()) or (notes and server.ask(f"{OTHERS} AND wait_event = 'PgSleep'"))
            )
        )
        patch.setattr(HostStep, "stop", lambda step: step.process.wait(120))  # the hosts get no help
        patch.setattr(HostStep, "_write_line", lambda *_: None)
        for step, _ in sent[:2]:
            if fault == "controller killed":
                step.process.stdin.close()
            elif fault == "programs killed":
                os.killpg(step.process.pid, signal.SIGKILL)
        with pytest.raises((OutsideFailed, OutcomeUnknown) if table else OutsideFailed):
            copying.result(150)
    for step, _ in sent:
        step.stop()

    wait_until(lambda: not server.ask(OTHERS))
    assert all(step.process.returncode == (-9 if fault == "programs killed" else 3) for step, _ in sent)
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
    service, notes = OneServer(server.socket), list[Text]()
    monkeypatch.setattr(service, "note", notes.append)
    monkeypatch.setenv("MEASURE", "0.5")

    with host_step.start_step(service, "primary", "tables", "supervise", "survey", "", "live", "vast") as step:
        wait_until(lambda: notes)

    wait_until(lambda: not server.ask(OTHERS))
    assert (step.process.returncode, "computing checksums 0 / " in notes[0].en) == (3, True)


@pytest.mark.parametrize(
    ("ending", "code"),
    [
        ("exit 255", "dump-load-failed"),
        ('echo "$0"; exit 255', "dump-load-unconfirmed"),
        ("""echo "KeyError: 'pull'" >&2; exit 1""", "restore-tools-missing"),
    ],
    ids=["before the confirmation", "after the confirmation", "older host"],
)
def test_lost_loader_is_reported(filled: Server, monkeypatch: pytest.MonkeyPatch, ending: str, code: str) -> None:
    """The exit code 255 is that of ssh when its connection fails."""
    service, scripts = OneServer(filled.socket), {"store": 'echo "$0"', "primary": ending}
    monkeypatch.setattr(service, "build_tool_command", lambda host, *_: ["sh", "-c", scripts[host], '{"message": {}}'])

    with pytest.raises((OutsideFailed, OutcomeUnknown)) as raised:
        service.copy("past", {"database": "live", "action": "replace-database", "tables": {}})

    assert raised.value.code == code


def test_firewalls_open_the_ports_that_hosts_use() -> None:
    """Host programs cannot import the topology's constant."""
    assert restore_stream.PORTS == RESTORE_PORTS
