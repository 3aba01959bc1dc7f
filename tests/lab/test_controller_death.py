"""Killing a drill's controller after each journal event, and resuming the run with another controller."""

from itertools import count
from typing import NamedTuple

import pytest

from dr_drills.drills.runs import get_drills_directory
from govcloud.home import get_state_directory
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deaths import Controller
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.leftovers import diff_snapshots, snapshot_lab
from tests.lab.single_site import LAB
from tests.lab.wires import eventually

pytestmark = [*LAB, pytest.mark.city, pytest.mark.deaths, pytest.mark.timeout(7200)]

WELL_S = 120.0
PEOPLE = ("li.na", "chen.jing")


class Kind(NamedTuple):
    """A scenario whose plans are rehearsed, whether it is told a site, the primary's, and whether rows may be lost.

    At least so many `acts` come after its faults.
    """

    scenario: str
    acts: int
    sited: bool = False
    may_lose: bool = False


KINDS = {
    "switchover": Kind("switchover-and-back", 8),
    "failover-by-lease, reprotect": Kind("site-network-loss-lease", 6, sited=True),
    "failover, reprotect": Kind("site-network-loss-fast", 8, sited=True),
    "takeover, take-back": Kind("survivor-alone", 20, sited=True, may_lose=True),
    "city-failover, failback": Kind("both-active-lost", 20, may_lose=True),
    "city-switchover, failback": Kind("full-failback", 12),
}


@pytest.fixture(scope="module")
def at(demo_city: DeployedCity) -> Controller:
    """Return the controller's machine with the private keys of those whose signatures count."""
    people = create_approvers(demo_city.folder, demo_city.path, PEOPLE)
    return Controller(
        demo_city.govcloud,
        demo_city.path,
        get_drills_directory(get_state_directory(demo_city.cloud.name, demo_city.govcloud.environ)),
        people,
    )


def words_for(demo_city: DeployedCity, at: Controller, kind: Kind) -> tuple[str, ...]:
    words = (str(demo_city.write_short_scenario(kind.scenario)), *(("--site", at.leading_site()) if kind.sited else ()))
    return (*words, *(at.agree(words) if kind.may_lose else ()))


def is_well(demo_city: DeployedCity) -> bool:
    """Wait for all to be well."""
    return eventually(lambda: demo_city.govcloud.run("status", demo_city.path, "--json", expect=None).code == 0, WELL_S)


@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS.keys())
def test_run_completes_although_every_controller_is_killed(demo_city: DeployedCity, at: Controller, kind: Kind) -> None:
    """No row is lost and no fault remains, although the RTO may be exceeded."""
    assert is_well(demo_city)
    before = snapshot_lab(demo_city.layout)
    # A run that dies amid its faults only heals: the first controller lives longer each time, until plans were gone on with.
    for first in count(1):
        acts, ended = at.kill_behind_each_act(words_for(demo_city, at, kind), first)
        assert "verdict" in ended.document, ended.text
        rows = ended.document.get("rows") or ended.document["ledger"]  # a command's summary, or the whole report
        print(f"{kind.scenario}: {len(acts)} died, first behind {acts[0]}; {ended.document['verdict']}, {rows}")
        assert kind.may_lose or rows["lost"] == 0
        assert is_well(demo_city)
        assert diff_snapshots(before, snapshot_lab(demo_city.layout)) == []
        # A quick heal can end before its controller is killed, so it shows as either `heal-intent` or `healed`.
        if next(act for act in acts if act.startswith(("step-", "heal"))).startswith("step-"):
            break
    assert len(acts) >= kind.acts, acts
