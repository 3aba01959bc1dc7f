"""Running commands on lab hosts, and out-of-band access to fences."""

import json
import sys
from collections.abc import Sequence
from typing import cast

import pytest

from dr_drills.drills.lab_access import LabCommandRunner, LabInjector, OutOfBandAccess
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.parallel import NoAnswer
from inventories.components import Component
from inventories.fences import site_networks
from lab.commands import run_command
from tests.dr_drills import city
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.fakes import FakeCommandRunner

HOSTS = [
    host.name for host in city.everyone().running(Component.PATRONI, Component.ETCD, Component.PROXY, Component.APP)
]


class LocalInjector:
    """A fake lab injector that runs commands on this machine."""

    def __init__(self, *, off: bool = False) -> None:
        self._off = off

    def is_off(self, host: str) -> bool:
        return self._off

    def enter(self, host: str, words: Sequence[str], seconds: float) -> str:
        return run_command(*words, seconds=seconds)


def build_runner(*, off: bool = False) -> LabCommandRunner:
    return LabCommandRunner(cast("LabInjector", LocalInjector(off=off)))


def test_failed_command_is_not_no_answer() -> None:
    """The host responded, so the outcome is known."""
    with pytest.raises(OutsideFailed, match="exit code 3") as result:
        build_runner().run("db-1", (sys.executable, "-c", "raise SystemExit(3)"), 10)
    assert not isinstance(result.value, NoAnswer)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("off", "words"),
    [(True, ("true",)), (False, ("/nowhere/command",)), (False, (sys.executable, "-c", "import time; time.sleep(9)"))],
)
def test_unstarted_or_unfinished_command_is_no_answer(off: bool, words: tuple[str, ...]) -> None:  # noqa: FBT001 - a parameter of the test
    """The outcome of the command is unknown."""
    with pytest.raises(NoAnswer):
        build_runner(off=off).run("db-1", words, 0.5)


def test_fence_state_is_unknown_when_no_host_responds() -> None:
    """The fence stays open in the journal, so the next heal checks it again."""
    silent = FakeCommandRunner(unreachable=frozenset(HOSTS))
    access = OutOfBandAccess(city.everyone(), site_networks(city.hosts()), None, lambda: silent)

    with raises_code(OutsideFailed, "fence-state-unknown"):
        access.is_fenced("donghai")


def test_fence_is_lifted_without_lab() -> None:
    """Host access is opened on first use; stopping databases still needs a lab."""
    listed = FakeCommandRunner(dict.fromkeys(HOSTS, json.dumps({"nftables": []})))
    ways = iter((listed,))
    access = OutOfBandAccess(city.everyone(), site_networks(city.hosts()), None, lambda: next(ways))
    with pytest.raises(GateRefused):
        access.stop_databases("donghai")
    assert not access.is_fenced("donghai")
    access.unfence("donghai")

    result = [host for host, _ in listed.ran[len(HOSTS) :]]
    assert result
    assert not any("donghai" in host for host in result)
