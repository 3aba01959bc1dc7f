"""The agent routes writes to the lease holder, never to two servers, and keeps the last known holder."""

import socket
import socketserver
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from playbooks.host.failover.lease_agent import (
    MAINTENANCE,
    READY,
    HolderCache,
    RouteFile,
    RoutingTable,
    Service,
    build_check_handler,
    list_write_servers,
)

SAID = {
    "service": "citizen-db",
    "city_scope": "citizen-db",
    "city": [
        {"name": "db-a", "address": "10.0.0.1", "site": "a"},
        {"name": "db-b", "address": "10.0.0.2", "site": "b"},
    ],
    "city_etcd": [{"name": "q-a", "address": "10.0.1.1"}, {"name": "q-b", "address": "10.0.1.2"}],
    "dr": [{"scope": "citizen-db-c", "name": "db-c", "address": "10.0.0.3", "site": "c", "etcd": []}],
}
SERVICE = Service.of(SAID)
SERVERS = ("db-a", "db-b", "db-c")


def board(route: str = "city", **holders: str | None) -> RoutingTable:
    """Return a routing table in which these clusters (underscores for hyphens) have these holders."""
    made = RoutingTable((SERVICE,), lambda _: route)
    for scope, holder in holders.items():
        made.note(scope.replace("_", "-"), holder)
    return made


def ask(on: RoutingTable, server: str) -> str:
    """Ask as HAProxy does, and take the answer as delivered."""
    told = on.reply("citizen-db", server)
    if told == MAINTENANCE:
        on.delivered("citizen-db", server)
    return told


def test_no_server_is_ready_before_the_first_reading() -> None:
    """No writes are routed until etcd has answered."""
    assert [ask(board(), server) for server in SERVERS * 2] == [MAINTENANCE] * 6


def test_holder_is_ready_only_after_the_others_are_in_maintenance() -> None:
    """The holder waits until HAProxy has been told about every other server."""
    known = board(citizen_db="db-a", citizen_db_c="db-c")

    assert [ask(known, server) for server in ("db-a", "db-b", "db-a", "db-c", "db-a")] == [MAINTENANCE] * 4 + [READY]


def test_old_holder_is_closed_before_the_new_one_opens() -> None:
    """Two nodes that both pass their health check never share writes."""
    known = board(citizen_db="db-a")
    assert [ask(known, server) for server in SERVERS * 2][3] == READY

    known.note("citizen-db", "db-b")

    assert [ask(known, server) for server in ("db-b", "db-c", "db-b", "db-a", "db-b")] == [MAINTENANCE] * 4 + [READY]


def test_held_reply_is_sent_as_soon_as_the_new_holder_may_open() -> None:
    """It is held while the old holder is open. The old holder's own replies are never held."""
    known = board(citizen_db="db-a")
    assert [ask(known, server) for server in SERVERS * 2][3] == READY
    with ThreadPoolExecutor() as pool:
        held = pool.submit(known.await_reply, "citizen-db", "db-b", 600)
        assert known.await_reply("citizen-db", "db-a", 600) == READY
        known.note("citizen-db", "db-b")
        assert known.await_reply("citizen-db", "db-a", 600) == MAINTENANCE
        ask(known, "db-c")
        assert wait([held], 0.2).not_done

        known.delivered("citizen-db", "db-a")

        assert held.result(60) == READY


def test_no_server_is_ready_without_a_holder() -> None:
    """No writes are routed during an election."""
    known = board(citizen_db=None, citizen_db_c="db-c")
    assert READY not in [ask(known, server) for server in SERVERS * 2]


def test_dr_server_is_ready_only_when_routed_there() -> None:
    """The standby cluster's lease has no effect while the active sites serve."""
    at_dr = board("dr", citizen_db="db-a", citizen_db_c="db-c")
    assert [ask(at_dr, server) for server in SERVERS] == [MAINTENANCE, MAINTENANCE, READY]
    by_name, at_city = (board(route, citizen_db="db-a", citizen_db_c="db-c") for route in ("citizen-db-c", "city"))
    assert [ask(by_name, server) for server in SERVERS] == [MAINTENANCE, MAINTENANCE, READY]
    assert [ask(at_city, server) for server in SERVERS * 2] == [MAINTENANCE] * 3 + [READY] + [MAINTENANCE] * 2


def test_unknown_holder_is_ignored() -> None:
    """A holder that is not a server of the service makes no server ready."""
    known = board(citizen_db="db-c")
    assert READY not in [ask(known, server) for server in SERVERS * 2]


def test_unknown_service_gets_maintenance() -> None:
    """The check is answered, but no server is ready."""
    assert board(citizen_db="db-a").reply("payments", "db-a") == MAINTENANCE


class NaiveRoutingTable(RoutingTable):
    """A faulty routing table that reports the lease holder ready at once."""

    def reply(self, service_name: str, server: str) -> str:
        return READY if self.holders.get("citizen-db") == server else MAINTENANCE


EVENTS = st.lists(st.tuples(st.sampled_from(["note", "ask"]), st.sampled_from(SERVERS)), max_size=60)


def most_open(on: RoutingTable, events: list[tuple[str, str]]) -> int:
    """Return how many servers HAProxy had open at most, when it does what it is told in this order."""
    told: dict[str, str] = {}
    most = 0
    for verb, server in events:
        if verb == "note":
            on.note("citizen-db", server)
        else:
            told[server] = ask(on, server)
        most = max(most, list(told.values()).count(READY))
    return most


@pytest.mark.slow
@settings(max_examples=200, deadline=None)
@given(EVENTS)
def test_two_servers_are_never_ready_at_once(events: list[tuple[str, str]]) -> None:
    """This holds for any order of lease changes and agent checks."""
    assert most_open(board(), events) <= 1


def test_naive_table_makes_two_servers_ready() -> None:
    """Negative control for the property above."""
    moved = [("note", "db-a"), ("ask", "db-a"), ("note", "db-b"), ("ask", "db-b")]
    assert most_open(NaiveRoutingTable((SERVICE,), lambda _: "city"), moved) == 2


def test_route_file_keeps_its_last_value(tmp_path: Path) -> None:
    """A missing file changes nothing, and the initial value is `city`."""
    file = tmp_path / "route"
    route = RouteFile(file)
    assert route("records") == "city"
    file.write_text("dr\n")
    assert route("records") == "dr"
    file.unlink()
    assert route("records") == "dr"


def test_one_service_can_have_a_route_of_its_own(tmp_path: Path) -> None:
    """The other services keep the common route, to which it returns when its file is removed."""
    route, own = RouteFile(tmp_path / "route"), tmp_path / "route-records"
    own.write_text("dr\n")
    assert (route("records"), route("payments")) == ("dr", "city")
    own.unlink()
    assert route("records") == "city"


def test_holder_cache_returns_what_was_saved(tmp_path: Path) -> None:
    """An agent that restarts while etcd is down knows the last holder."""
    memory = HolderCache(tmp_path / "holders.json")
    assert memory.load() == {}
    memory.save({"citizen-db": "db-a", "other": None})
    assert memory.load() == {"citizen-db": "db-a", "other": None}


@pytest.mark.parametrize(("line", "told"), [(b"citizen-db db-a\n", b"ready up\n"), (b"nonsense\n", b"")])
def test_answer_is_one_line(line: bytes, told: bytes) -> None:
    """The protocol has one line each way; a malformed request gets no reply."""
    known = board(citizen_db="db-a")
    for server in SERVERS[1:]:
        ask(known, server)
    with socketserver.TCPServer(("127.0.0.1", 0), build_check_handler(known)) as listening:
        threading.Thread(target=listening.handle_request, daemon=True).start()
        with socket.create_connection(listening.socket.getsockname(), timeout=5) as haproxy:
            haproxy.sendall(line)
            assert haproxy.recv(100) == told


def test_write_servers_are_those_up_in_the_write_backend() -> None:
    """Servers in maintenance, the backend total and the read backend do not count."""
    row = "{},{},0,0,0,0,2000,0,0,0,0,0,,0,0,0,0,{},1"
    status = [
        ("citizen-db-write", "db-a", "UP"),
        ("citizen-db-write", "db-b", "MAINT"),
        ("citizen-db-read", "db-b", "UP"),
    ]
    status += [("citizen-db-write", "BACKEND", "UP"), ("other-write", "db-x", "UP")]

    assert list_write_servers("citizen-db", "\n".join(row.format(*words) for words in status)) == ["db-a"]
