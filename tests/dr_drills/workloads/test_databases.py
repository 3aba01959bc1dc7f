"""Database clients and their markers, against a real PostgreSQL."""

import socket
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from threading import Thread
from typing import Any

import pytest

from dr_drills.failover.actions.write import make_test_write
from dr_drills.workloads.attempts import Attempt, AttemptOutcome, ClientKind, WorkloadClient
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.connection_pool import POOL_SIZE
from dr_drills.workloads.markers import MarkerTables, get_marker_table_name
from dr_drills.workloads.session import DatabaseSession
from dr_drills.workloads.workload_runner import WorkloadRunner
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin, query_row
from inventories.fleet import Fleet
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.dr_drills.workloads.server import DATABASE, PASSWORD, USER, Server, running
from tests.ports import free_port

pytestmark = pytest.mark.slow

KEYS = ProbeCredentials(AUTHORITY.certificate, passwords={USER: PASSWORD})
RUN = "20261122T2100Z donghai; DROP TABLE applications"
HERE = "127.0.0.1"
SESSIONS = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'govcloud-probe'"


@pytest.fixture(scope="module")
def installed() -> Iterator[Server]:
    with running(certified(HERE)) as server:
        yield server


@pytest.fixture
def server(installed: Server) -> Iterator[Server]:
    yield installed
    installed.require_missing_standby(wanted=False)
    MarkerTables(build_fleet(installed.port), KEYS, RUN).delete_markers()


@pytest.fixture
def silent() -> Iterator[int]:
    """A port that accepts connections and never responds, like a proxy at a failed site."""
    with socket.create_server((HERE, 0)) as line:
        yield int(line.getsockname()[1])


def build_fleet(*ports: int) -> Fleet:
    """Return a fleet with one application that reads and writes through proxies at these ports."""
    common = {"govcloud_site": "north", "govcloud_site_role": "active"}
    proxies = [{"site": "north", "name": f"door-{port}", "address": HERE, "port": port} for port in ports]
    app = {"app_database": DATABASE, "app_database_user": USER, "app_entrances": proxies, "app_port": 443}
    proxy = {"haproxy_clusters": [{"service": "db", "write_port": port, "read_port": port} for port in ports]}
    hosts: dict[str, dict[str, Any]] = {
        "permits-1": {"govcloud_service": "permits", "govcloud_kind": "app", "govcloud_address": "127.0.0.9", **app},
        "door-1": {"govcloud_service": "door", "govcloud_kind": "dns", "govcloud_address": HERE, **proxy},
    }
    return Fleet.from_variables({name: common | own for name, own in hosts.items()})


def client(kind: ClientKind, *ports: int) -> WorkloadClient:
    (found,) = [one for one in build_test_clients(build_fleet(*ports), KEYS, RUN) if one.kind is kind]
    return found


def writer(*ports: int) -> WorkloadClient:
    """Return a writer whose marker table exists."""
    MarkerTables(build_fleet(*ports[-1:]), KEYS, RUN).prepare()
    return client(ClientKind.WRITER, *ports)


def test_acknowledged_write_stores_its_marker(server: Server) -> None:
    """The attempt names the responding site, and connections are reused until the client closes."""
    one = writer(server.port)
    ((before,),) = server.admin("SELECT now()")
    result = [one.attempt(f"m{number}") for number in range(5)]

    assert {(a.outcome, a.where, a.detail) for a in result} == {(AttemptOutcome.ACKNOWLEDGED, "north", "")}
    assert MarkerTables(build_fleet(server.port), KEYS, RUN).read_markers() == {f"m{number}" for number in range(5)}
    mine = f"{SESSIONS} AND backend_start > '{before}'"
    ((held,),) = server.admin(mine)
    assert 0 < held <= POOL_SIZE
    one.close()
    server.wait_until(mine, 0)


def test_commit_with_replication_warning_is_indeterminate(server: Server) -> None:
    """The server reports success, but no standby has the row."""
    one = writer(server.port)
    server.require_missing_standby(wanted=True)
    result = _meanwhile(one, lambda: _each_waiting(server, "pg_cancel_backend"))

    assert result.outcome is AttemptOutcome.INDETERMINATE
    assert "canceling wait for synchronous replication" in result.detail
    assert result.ended_s - result.began_s < 0.9
    assert MarkerTables(build_fleet(server.port), KEYS, RUN).read_markers() == {"m1"}


def test_session_lost_during_commit_is_indeterminate(server: Server) -> None:
    """The commit was already written, so the attempt must not count as refused."""
    one = writer(server.port)
    server.require_missing_standby(wanted=True)
    result = _meanwhile(one, lambda: _each_waiting(server, "pg_terminate_backend"))

    assert result.outcome is AttemptOutcome.INDETERMINATE
    assert MarkerTables(build_fleet(server.port), KEYS, RUN).read_markers() == {"m1"}


def test_hanging_commit_times_out_and_frees_its_session(server: Server) -> None:
    """Unanswered attempts must not exhaust the database's connections."""
    one = writer(server.port)
    server.require_missing_standby(wanted=True)
    with ThreadPoolExecutor(2) as pool:
        result = list(pool.map(one.attempt, ("m0", "m1")))

    assert {a.outcome for a in result} == {AttemptOutcome.INDETERMINATE}
    assert all(0.9 < a.ended_s - a.began_s < 2 for a in result)
    server.wait_until("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'", 0)


@pytest.mark.timeout(60)
def test_marker_table_does_not_wait_for_a_missing_standby(server: Server) -> None:
    """`recover` creates the table before its plan, which may be what lets commits finish again."""
    server.require_missing_standby(wanted=True)
    tables, exists = MarkerTables(build_fleet(server.port), KEYS, RUN), "SELECT to_regclass('{}') IS NOT NULL"

    tables.prepare()
    assert server.admin(exists.format(get_marker_table_name(RUN))) == [(True,)]
    tables.delete_markers()
    assert server.admin(exists.format(get_marker_table_name(RUN))) == [(False,)]


def test_rejected_write_is_refused(server: Server) -> None:
    """The table is missing, so the write certainly had no effect; it succeeds once the table exists."""
    one = client(ClientKind.WRITER, server.port)
    before = one.attempt("m1")
    MarkerTables(build_fleet(server.port), KEYS, RUN).prepare()

    assert before.outcome is AttemptOutcome.REFUSED
    assert "does not exist" in before.detail
    assert one.attempt("m2").outcome is AttemptOutcome.ACKNOWLEDGED


def test_writer_skips_proxy_that_refuses_connections(server: Server) -> None:
    """The first attempt is refused, and later ones keep to the working proxy."""
    one = writer(free_port(), server.port)
    result = [one.attempt(f"m{number}").outcome for number in range(3)]

    assert result == [AttemptOutcome.REFUSED, AttemptOutcome.ACKNOWLEDGED, AttemptOutcome.ACKNOWLEDGED]


def test_writer_bypasses_silent_proxy(server: Server, silent: int) -> None:
    """While one attempt hangs, the next uses another proxy, whose session then serves both."""
    one = writer(silent, server.port)
    result: list[Attempt] = []
    hanging = Thread(target=lambda: result.append(one.attempt("m1")))
    hanging.start()
    time.sleep(0.1)
    beside = one.attempt("m2")
    hanging.join()

    assert beside.outcome is result[0].outcome is AttemptOutcome.ACKNOWLEDGED
    alone = client(ClientKind.WRITER, silent).attempt("m3")
    assert alone.outcome is AttemptOutcome.REFUSED
    assert 0.9 < alone.ended_s - alone.began_s < 1.5


def test_writer_rejects_untrusted_server(server: Server) -> None:
    """The server's certificate is signed by another CA."""
    MarkerTables(build_fleet(server.port), KEYS, RUN).prepare()
    stranger = ProbeCredentials(certified(HERE).certificate, passwords=KEYS.passwords)
    (one,) = [c for c in build_test_clients(build_fleet(server.port), stranger, RUN) if c.kind is ClientKind.WRITER]
    result = one.attempt("m1")

    assert result.outcome is AttemptOutcome.REFUSED
    assert "certificate" in result.detail


def test_reader_is_acknowledged_without_marker(server: Server) -> None:
    """The ledger therefore never counts a read as lost."""
    result = client(ClientKind.READER, server.port).attempt("m1")

    assert (result.outcome, result.where, result.marker) == (AttemptOutcome.ACKNOWLEDGED, "north", "")
    assert client(ClientKind.READER, free_port()).attempt("m1").outcome is AttemptOutcome.REFUSED


def test_markers_are_read_and_deleted_per_run(server: Server) -> None:
    """Other runs' markers are kept, and deletion is idempotent."""
    mine, other = (
        MarkerTables(build_fleet(server.port), KEYS, RUN),
        MarkerTables(build_fleet(server.port), KEYS, "another"),
    )
    for markers in (mine, other, mine):
        markers.prepare()
    server.admin(
        f"INSERT INTO applications VALUES ('1', 'key-1', '{get_marker_table_name(RUN)}'), ('2', 'key-2', 'somebody')"
    )
    writer(server.port).attempt("m1")

    assert mine.read_markers() == {"m1", "key-1"}
    assert other.read_markers() == frozenset()
    mine.delete_markers()
    mine.delete_markers()
    assert mine.read_markers() == frozenset()
    assert server.admin(f"SELECT to_regclass('{get_marker_table_name(RUN)}') IS NULL") == [(True,)]
    assert server.admin("SELECT client_key FROM applications") == [("key-2",)]
    other.delete_markers()
    server.admin("DELETE FROM applications")


def test_markers_are_read_through_any_working_proxy(server: Server) -> None:
    """Without one, reading raises instead of returning no markers."""
    writer(server.port).attempt("m1")

    assert MarkerTables(build_fleet(free_port(), server.port), KEYS, RUN).read_markers() == {"m1"}
    with pytest.raises(NoAnswer, match="Connection refused"):
        MarkerTables(build_fleet(free_port()), KEYS, RUN).read_markers()


def test_markers_are_read_without_waiting_for_a_proxy_that_hangs(server: Server) -> None:
    """The login through the first proxy is still waiting when the result arrives."""
    writer(server.port).attempt("m1")

    with socket.create_server(("127.0.0.1", 0)) as hung:
        assert MarkerTables(build_fleet(hung.getsockname()[1], server.port), KEYS, RUN).read_markers() == {"m1"}
        with hung.accept()[0] as waiting:
            assert waiting.recv(1024)
            with pytest.raises(BlockingIOError):
                waiting.recv(1024, socket.MSG_DONTWAIT)


def test_markers_are_not_read_from_standby(server: Server) -> None:
    """A standby may lack rows of the primary, although a reader may use it."""
    writer(server.port).attempt("m1")
    markers = MarkerTables(build_fleet(server.port), KEYS, RUN)
    server.become_standby()
    try:
        with pytest.raises(NoAnswer, match="read-only"):
            markers.read_markers()
        assert client(ClientKind.READER, server.port).attempt("r1").outcome is AttemptOutcome.ACKNOWLEDGED
        assert client(ClientKind.WRITER, server.port).attempt("m2").outcome is AttemptOutcome.REFUSED
    finally:
        server.admin("SELECT pg_promote()")
    assert markers.read_markers() == {"m1"}


def test_runner_results_match_database_contents(server: Server, tmp_path_factory: pytest.TempPathFactory) -> None:
    """The database holds exactly the acknowledged markers."""
    record = tmp_path_factory.mktemp("watch") / "attempts.jsonl"
    with WorkloadRunner([writer(server.port), client(ClientKind.READER, server.port)], 40, record) as watch:
        wait_until(lambda: len(watch.attempts("permits-writer-north")) >= 20, 30.0, 0.1)
    acknowledged = {a.marker for a in watch.attempts("permits-writer-north") if a.acknowledged}

    assert len(acknowledged) >= 20
    assert MarkerTables(build_fleet(server.port), KEYS, RUN).read_markers() == acknowledged
    assert all(a.acknowledged for a in watch.attempts())


@pytest.mark.parametrize("is_proxied", [True, False], ids=["through a proxy", "directly"])
def test_built_in_probe_needs_no_application_and_writes_only_to_a_primary(
    server: Server, monkeypatch: pytest.MonkeyPatch, *, is_proxied: bool
) -> None:
    """Its database has no table of the demo, and its password is not named after its role."""
    monkeypatch.setattr("dr_drills.workloads.database_targets.PORT", server.port)
    name = f"probe_{is_proxied}".lower()
    server.admin(f"CREATE DATABASE {name} OWNER {USER}")
    proxies = [{"site": "north", "name": "door-1", "address": HERE, "port": server.port}] if is_proxied else []
    database = {"service": "db", "name": name, "user": USER, "secret_name": "application/probe", "proxies": proxies}
    variables = {"patroni_scope": "db", "patroni_databases": [], "govcloud_probe_database": database}
    variables |= {"govcloud_site": "north", "govcloud_site_role": "active", "govcloud_address": HERE}
    host = Fleet.from_variables({"db-1": {**variables, "govcloud_service": "db", "govcloud_kind": "postgresql"}})
    fleet = Fleet((*host.hosts, build_fleet(server.port).get_host("door-1")))
    keys = ProbeCredentials(AUTHORITY.certificate, passwords={"application/probe": PASSWORD})
    markers = MarkerTables(fleet, keys, RUN)
    markers.prepare()

    assert [one.attempt("m1").where for one in build_test_clients(fleet, keys, RUN)] == ["north", "north"]
    assert markers.read_markers() == {"m1"}
    server.become_standby()
    try:
        assert [one.attempt("m2").acknowledged for one in build_test_clients(fleet, keys, RUN)] == [False, True]
    finally:
        server.admin("SELECT pg_promote()")
    markers.delete_markers()
    assert markers.read_markers() == frozenset()


def _meanwhile(one: WorkloadClient, act: Callable[[], None]) -> Attempt:
    result: list[Attempt] = []
    thread = Thread(target=lambda: result.append(one.attempt("m1")))
    thread.start()
    act()
    thread.join()
    return result[0]


def _each_waiting(server: Server, verb: str) -> None:
    """Wait until a session is blocked on synchronous replication, then apply an SQL function to it."""
    question = f"SELECT {verb}(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    until = time.monotonic() + 0.8
    while not server.admin(question) and time.monotonic() < until:
        time.sleep(0.02)


def test_clients_accept_either_password_during_rotation(server: Server) -> None:
    """A run may begin before the database has the new password."""
    login = DatabaseLogin(HERE, DATABASE, USER, server.port)
    only_new = ProbeCredentials(AUTHORITY.certificate, passwords={USER: "not rolled out"})
    uses = (
        lambda keys: DatabaseSession(login, keys, 5, writes=True).close(),
        lambda keys: query_row(login, keys, "SELECT 1", (), 5),
        lambda keys: make_test_write(login, keys, 5),
    )
    for use in uses:
        use(replace(only_new, other_passwords={USER: PASSWORD}))
        with pytest.raises(NoAnswer, match="password authentication failed"):
            use(only_new)
