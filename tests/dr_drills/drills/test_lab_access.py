"""What a lab's host says when a command is run there, and what it means when none could be."""

from __future__ import annotations

import json
import sys
from collections.abc import Sequence
from typing import cast

import pytest

from dr_drills.drills.lab_access import LabCommandRunner, LabInjector, OutOfBandAccess
from dr_drills.failover.hosts.fences import FENCING_HOST_VARIABLES
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.parallel import NoAnswer
from inventories.fences import site_networks
from lab.commands import run_command
from tests.dr_drills import city
from tests.dr_drills.failover.actions.hostlike import Said

HOSTS = [
    place.host for place in city.everyone().hosts if any(part in place.variables for part in FENCING_HOST_VARIABLES)
]


class Host:
    """Enters this machine instead of a host; implements what is used of the lab's injector."""

    def __init__(self, *, off: bool = False) -> None:
        self._off = off

    def is_off(self, host: str) -> bool:
        return self._off

    def enter(self, host: str, words: Sequence[str], seconds: float) -> str:
        return run_command(*words, seconds=seconds)


def hosts(*, off: bool = False) -> LabCommandRunner:
    return LabCommandRunner(cast("LabInjector", Host(off=off)))


def test_command_that_ran_and_failed_is_a_failure() -> None:
    """The host was entered and says so: that is an answer."""
    with pytest.raises(OutsideFailed, match="exit code 3") as told:
        hosts().run("db-1", (sys.executable, "-c", "raise SystemExit(3)"), 10)
    assert not isinstance(told.value, NoAnswer)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("off", "words"),
    [(True, ("true",)), (False, ("/nowhere/command",)), (False, (sys.executable, "-c", "import time; time.sleep(9)"))],
)
def test_command_that_did_not_run_or_end_is_no_answer(off: bool, words: tuple[str, ...]) -> None:  # noqa: FBT001 - a parameter of the test
    """Nobody knows what the host would have said."""
    with pytest.raises(NoAnswer):
        hosts(off=off).run("db-1", words, 0.5)


def test_site_of_which_nobody_says_whether_it_is_shut_out_is_not_let_in() -> None:
    """Silence is not an open way: the fence stays in the journal, and healing again looks again."""
    silent = Said(dark=frozenset(HOSTS))
    away = OutOfBandAccess(city.everyone(), site_networks(city.hosts()), None, lambda: silent)

    with pytest.raises(OutsideFailed, match="do not say"):
        away.is_shut_out("donghai")


def test_fence_that_a_run_has_left_is_lifted_where_no_lab_is() -> None:
    """By the way into its hosts, which is opened only when a fence is asked for; databases are not stopped there."""
    listed = Said(dict.fromkeys(HOSTS, json.dumps({"nftables": []})))
    ways = iter((listed,))
    away = OutOfBandAccess(city.everyone(), site_networks(city.hosts()), None, lambda: next(ways))
    with pytest.raises(GateRefused):
        away.stop_databases("donghai")
    assert not away.is_shut_out("donghai")
    away.let_in("donghai")

    told = [host for host, _ in listed.ran[len(HOSTS) :]]
    assert told
    assert not any("donghai" in host for host in told)
