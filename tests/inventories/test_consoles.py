"""Consoles of all sites are read at once, within a time limit."""

from __future__ import annotations

import threading
from collections.abc import Callable

import pytest
from openstack.exceptions import HttpException
from requests import Response

from inventories import consoles
from inventories.consoles import ConsoleTarget, collect_host_keys
from tests.inventories.test_hostkeys import block, key

WHOLE = {"east": 5.0}
"""How long a boot may take."""


@pytest.fixture(autouse=True)
def hasty(monkeypatch: pytest.MonkeyPatch) -> None:
    """Ask again at once."""
    monkeypatch.setattr(consoles, "POLL_INTERVAL_S", 0.01)


def wanted(*hosts: str) -> dict[str, list[ConsoleTarget]]:
    """Return servers at one site, ids as the hosts' names with `id-` before."""
    return {"east": [ConsoleTarget(host, f"10.0.0.{n}", f"id-{host}") for n, host in enumerate(hosts, 2)]}


def test_collect_waits_until_a_server_has_booted() -> None:
    """The third look finds the keys."""
    looks: list[str] = []

    def read(server: str) -> str:
        looks.append(server)
        return block(key(1)) if len(looks) >= 3 else "booting"

    found = collect_host_keys(wanted("db-1"), WHOLE, threading.Event(), lambda _: read)

    assert [(k.host, k.address, k.server, k.keys) for k in found.keys] == [("db-1", "10.0.0.2", "id-db-1", (key(1),))]
    assert found.failures == {}


def test_collect_of_a_server_that_never_shows_keys_names_it() -> None:
    """The others' keys are there nevertheless."""
    texts = {"id-db-1": "kernel panic", "id-db-2": block(key(2))}

    found = collect_host_keys(wanted("db-1", "db-2"), {"east": 0.05}, threading.Event(), lambda _: texts.__getitem__)

    assert [k.host for k in found.keys] == ["db-2"]
    assert "id-db-1 has not shown its host keys" in found.failures["db-1"].what.en


def test_collect_from_a_dead_site_says_so_for_its_hosts_only() -> None:
    """One site that does not answer holds nobody up."""

    def connect(entry: str) -> Callable[[str], str]:
        if entry == "west":
            raise OSError("connection refused")
        return lambda _: block(key(1))

    both = {**wanted("db-1"), "west": [ConsoleTarget("db-9", "10.0.1.2", "id-db-9")]}
    found = collect_host_keys(both, WHOLE, threading.Event(), connect)

    assert [k.host for k in found.keys] == ["db-1"]
    assert "does not answer" in found.failures["db-9"].what.en


def test_collect_when_stopped_ends_at_once() -> None:
    """Ctrl-C does not wait for a boot."""
    stop = threading.Event()
    stop.set()

    found = collect_host_keys(wanted("db-1"), {}, stop, lambda _: lambda _: "booting")

    assert list(found.failures) == ["db-1"]


def test_collect_from_a_site_that_stays_dead_gives_up_early() -> None:
    """Three silent rounds are enough, however long a boot may take."""
    asked: list[str] = []

    def read(server: str) -> str:
        asked.append(server)
        raise OSError("no route to host")

    found = collect_host_keys(wanted("db-1", "db-2"), {}, threading.Event(), lambda _: read)

    assert asked == ["id-db-1", "id-db-2", "id-db-1"]
    assert {failure.where for failure in found.failures.values()} == {"db-1", "db-2"}


@pytest.mark.parametrize("status", [404, 409])
def test_collect_with_a_console_that_is_refused_has_the_keys_of_the_others(status: int) -> None:
    """One server without a console is no dead site."""
    answer = Response()
    answer.status_code = status

    def read(server: str) -> str:
        if server == "id-db-1":
            raise HttpException("there is none", answer)
        return block(key(2))

    found = collect_host_keys(wanted("db-1", "db-2"), {"east": 0.05}, threading.Event(), lambda _: read)

    assert [k.host for k in found.keys] == ["db-2"]
    assert "its console cannot be read: " in found.failures["db-1"].what.en
    assert found.failures["db-1"].where == "db-1"


def test_collect_with_a_console_that_hangs_has_the_keys_of_the_others() -> None:
    """A dead hypervisor answers for none of its servers, and holds up nobody else's."""

    def read(server: str) -> str:
        if server == "id-db-1":
            raise OSError("timed out")
        return block(key(2))

    found = collect_host_keys(wanted("db-1", "db-2", "db-3"), {}, threading.Event(), lambda _: read)

    assert {k.host for k in found.keys} == {"db-2", "db-3"}
    assert "does not answer" in found.failures["db-1"].what.en


def test_collect_waits_as_long_as_a_console_goes_on(monkeypatch: pytest.MonkeyPatch) -> None:
    """A slow machine boots for many times the silence that ends a wait."""
    monkeypatch.setattr(consoles, "CONSOLE_IDLE_TIMEOUT_S", 0.1)
    looks: list[str] = []

    def read(server: str) -> str:
        looks.append(server)
        return block(key(1)) if len(looks) >= 40 else f"booting {len(looks)}"

    assert collect_host_keys(wanted("db-1"), {}, threading.Event(), lambda _: read).failures == {}
    looks.clear()
    assert list(collect_host_keys(wanted("db-1"), {}, threading.Event(), lambda _: lambda _: "stuck").failures) == [
        "db-1"
    ]


def test_collect_of_known_servers_looks_once_and_blames_none() -> None:
    """One that was started again shows no keys any more."""
    looks: list[str] = []
    again = {"east": [ConsoleTarget("db-1", "10.0.0.2", "id-db-1", known=True)]}

    found = collect_host_keys(again, {}, threading.Event(), lambda _: lambda server: looks.append(server) or "")

    assert (found.keys, found.failures, looks) == ((), {}, ["id-db-1"])
