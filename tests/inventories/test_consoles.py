"""Host keys are collected from the server consoles of all sites in parallel, within a timeout."""

import threading
from collections.abc import Callable

import pytest
from openstack.exceptions import HttpException
from requests import Response

from inventories import consoles
from inventories.consoles import ConsoleTarget, collect_host_keys
from tests.inventories.test_hostkeys import block, key

BOOT_TIMEOUTS = {"east": 5.0}
"""How long a boot may take."""


@pytest.fixture(autouse=True)
def fast_polling(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shorten the poll interval."""
    monkeypatch.setattr(consoles, "POLL_INTERVAL_S", 0.01)


def console_targets(*hosts: str) -> dict[str, list[ConsoleTarget]]:
    """Return console targets at one site, each with the server id `id-<host>`."""
    return {"east": [ConsoleTarget(host, f"10.0.0.{n}", f"id-{host}") for n, host in enumerate(hosts, 2)]}


def test_collect_waits_until_a_server_has_booted() -> None:
    """The third poll finds the keys."""
    polls: list[str] = []

    def read(server: str) -> str:
        polls.append(server)
        return block(key(1)) if len(polls) >= 3 else "booting"

    result = collect_host_keys(console_targets("db-1"), BOOT_TIMEOUTS, threading.Event(), lambda _: read)

    assert [(k.host, k.address, k.server, k.keys) for k in result.keys] == [("db-1", "10.0.0.2", "id-db-1", (key(1),))]
    assert result.failures == {}


def test_server_that_prints_no_keys_is_reported() -> None:
    """The keys of the other servers are still collected."""
    texts = {"id-db-1": "kernel panic", "id-db-2": block(key(2))}

    result = collect_host_keys(
        console_targets("db-1", "db-2"), {"east": 0.05}, threading.Event(), lambda _: texts.__getitem__
    )

    assert [k.host for k in result.keys] == ["db-2"]
    assert result.failures["db-1"].code == "host-keys-not-printed"
    assert "id-db-1" in result.failures["db-1"].what.en


def test_unreachable_site_fails_only_its_own_hosts() -> None:
    """It does not delay the other sites."""

    def connect(entry: str) -> Callable[[str], str]:
        if entry == "west":
            raise OSError("connection refused")
        return lambda _: block(key(1))

    both = {**console_targets("db-1"), "west": [ConsoleTarget("db-9", "10.0.1.2", "id-db-9")]}
    result = collect_host_keys(both, BOOT_TIMEOUTS, threading.Event(), connect)

    assert [k.host for k in result.keys] == ["db-1"]
    assert result.failures["db-9"].code == "site-unreachable"


def test_collect_ends_at_once_when_stopped() -> None:
    """Ctrl-C does not wait for a boot."""
    stop = threading.Event()
    stop.set()

    result = collect_host_keys(console_targets("db-1"), {}, stop, lambda _: lambda _: "booting")

    assert list(result.failures) == ["db-1"]


def test_collect_gives_up_early_on_an_unreachable_site() -> None:
    """It stops after three failed requests, whatever the boot timeout is."""
    requested: list[str] = []

    def read(server: str) -> str:
        requested.append(server)
        raise OSError("no route to host")

    result = collect_host_keys(console_targets("db-1", "db-2"), {}, threading.Event(), lambda _: read)

    assert requested == ["id-db-1", "id-db-2", "id-db-1"]
    assert {failure.where for failure in result.failures.values()} == {"db-1", "db-2"}


@pytest.mark.parametrize("status", [404, 409])
def test_rejected_console_request_fails_only_that_server(status: int) -> None:
    """One server without a console does not make the site unreachable."""
    answer = Response()
    answer.status_code = status

    def read(server: str) -> str:
        if server == "id-db-1":
            raise HttpException("there is none", answer)
        return block(key(2))

    result = collect_host_keys(console_targets("db-1", "db-2"), {"east": 0.05}, threading.Event(), lambda _: read)

    assert [k.host for k in result.keys] == ["db-2"]
    assert result.failures["db-1"].code == "console-unreadable"
    assert result.failures["db-1"].where == "db-1"


def test_hanging_console_fails_only_that_server() -> None:
    """A failed hypervisor does not delay servers on other hypervisors."""

    def read(server: str) -> str:
        if server == "id-db-1":
            raise OSError("timed out")
        return block(key(2))

    result = collect_host_keys(console_targets("db-1", "db-2", "db-3"), {}, threading.Event(), lambda _: read)

    assert {k.host for k in result.keys} == {"db-2", "db-3"}
    assert result.failures["db-1"].code == "site-unreachable"


def test_collect_waits_while_the_console_output_grows(monkeypatch: pytest.MonkeyPatch) -> None:
    """A slow boot may take many times the idle timeout."""
    monkeypatch.setattr(consoles, "CONSOLE_IDLE_TIMEOUT_S", 0.1)
    polls: list[str] = []

    def read(server: str) -> str:
        polls.append(server)
        return block(key(1)) if len(polls) >= 40 else f"booting {len(polls)}"

    assert collect_host_keys(console_targets("db-1"), {}, threading.Event(), lambda _: read).failures == {}
    polls.clear()
    assert list(
        collect_host_keys(console_targets("db-1"), {}, threading.Event(), lambda _: lambda _: "stuck").failures
    ) == ["db-1"]


def test_known_server_is_polled_once_and_never_fails() -> None:
    """A rebooted server does not print its keys again."""
    polls: list[str] = []
    again = {"east": [ConsoleTarget("db-1", "10.0.0.2", "id-db-1", known=True)]}

    result = collect_host_keys(again, {}, threading.Event(), lambda _: lambda server: polls.append(server) or "")

    assert (result.keys, result.failures, polls) == ((), {}, ["id-db-1"])
