"""`recover` after each kind of site loss, using only SSH and the sites' own services."""

import shutil
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from govcloud.parallel import NoAnswer
from health.probes.patroni import read_patroni
from inventories.components import Component
from lab.up import load_sites
from tests.lab.command import Govcloud
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.background_clients import BackgroundClients, ClientImpact
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity, deployed
from tests.lab.serve.on_call import OnCallOperator, without_lab
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(2400)]

PEOPLE = ("li.na", "chen.jing")
BOOT_S = 60.0
"""Longer than databases need to lead after their hosts have booted, where nothing keeps them from it."""
REPOSITORY = ("{south: 1}", "{south: 1, away: 1}")
"""The small city has its package repository at south only; here the DR site has one too."""
MORE = (
    "  quorum: {kind: etcd, tier: critical, department: town-hall, placement: {north: 1, south: 1, away: 1}}",
    (
        "  quorum: {kind: etcd, tier: critical, department: town-hall, placement: {north: 2, south: 2, away: 1}}\n"
        "  tax: {kind: postgresql, tier: critical, department: town-hall, placement: {north: 1, south: 1, away: 1}, sync: city}"
    ),
)
"""Five members, and a second database that no application of the topology uses."""


@dataclass(frozen=True)
class Town:
    """`stores` are copies of the shared state, one at each site."""

    demo_city: DeployedCity
    duty: OnCallOperator
    stores: Mapping[str, Path]

    def lab(self, words: str) -> None:
        """Have the lab, which the operator knows nothing of, do something to the sites."""
        self.demo_city.govcloud.run("lab", *words.split(), self.demo_city.path, limit=600)


@pytest.fixture(scope="module")
def town(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Town]:
    """The city, built by an operator who shares its state; the lab's own ways are out of his reach from then on."""
    with built(tmp_path_factory.mktemp("town")) as made:
        yield made


@contextmanager
def built(folder: Path, more: tuple[str, str] = MORE) -> Iterator[Town]:
    stores = {site: folder / f"store-{site}" for site in ("north", "south", "away")}
    demo_city = DeployedCity(folder / "demo_city", folder / "source.yaml")
    for place in (*stores.values(), demo_city.folder):
        place.mkdir()
    text = SMALL_CITY.read_text(encoding="utf-8").replace(*REPOSITORY).replace(*more)
    demo_city.source.write_text(text.replace("drillcity", "dutycity"), encoding="utf-8")
    shared = {"GOVCLOUD_STORE": " ".join(f"file://{place}" for place in stores.values())}
    demo_city.govcloud.environ.update(shared)
    people = create_approvers(demo_city.folder, demo_city.path, PEOPLE)
    with deployed(demo_city):
        own = without_lab(demo_city.layout)
        operator = Govcloud(demo_city.home, demo_city.folder / "clouds.yaml", own, LOGNAME="wang.fang", **shared)
        yield Town(demo_city, OnCallOperator(operator, demo_city.path, people), stores)


def led_from(duty: OnCallOperator, site: str) -> None:
    """Have a site lead before something happens to it."""
    found = duty.plan_recovery()["services"].values()
    assert {one["situation"] for one in found} == {"well"}, found
    if {one["leader"] for one in found} != {site}:
        duty.govcloud.run("switchover", duty.topology, "--to", site, "--yes")


def told(what: str, noticed: ClientImpact) -> ClientImpact:
    print(f"{what}: {noticed.seconds:.1f} s without service, {noticed.lost} of {noticed.rows} rows lost", flush=True)
    return noticed


def test_recover_fails_over_when_one_site_is_lost(town: Town) -> None:
    """A plan or the lease expiry, whichever is faster, promotes the standby; no row is lost."""
    duty = town.duty
    led_from(duty, "north")
    with BackgroundClients(town.demo_city, "site-loss") as outside:
        town.lab("cut --site north")
        assert duty.recover(1)["services"]["records"]["leader"] == "south"
    lost = told("site lost", outside.measure_impact())
    town.lab("heal --site north")
    with BackgroundClients(town.demo_city, "site-back") as outside:
        assert duty.recover(0)["services"]["records"]["situation"] == "well"
    back = told("site back", outside.measure_impact())

    assert lost.lost == back.lost == 0


def test_survivor_serves_alone_until_the_others_are_back(town: Town) -> None:
    """Two people attest that the other sites are off, and the survivor's etcd crashes. Returning databases wait."""
    duty, demo_city = town.duty, town.demo_city
    led_from(duty, "north")
    with BackgroundClients(demo_city, "two-lost") as outside:
        town.lab("power off --site north --site away")
        demo_city.govcloud.run("lab", "shell", demo_city.path, "quorum-south-1", "--", "pkill", "-KILL", "-x", "etcd")
        found = duty.recover(1, "north", "away")["services"]["records"]
        assert (found["situation"], found["leader"]) == ("survivor-alone", "south")
    lost = told("two sites lost", outside.measure_impact())
    with BackgroundClients(demo_city, "two-back") as outside:
        town.lab("power on --site north --site away")
        town.lab("up")
        nobody_leads(demo_city, "north", "away")
        assert duty.recover(0)["services"]["records"]["situation"] == "well"
    back = told("two sites back", outside.measure_impact())

    assert lost.lost == back.lost == 0
    demo_city.assert_etcd_members_agree()


def test_dr_site_serves_clients_with_only_its_own_resources(town: Town, tmp_path: Path) -> None:
    """Both active sites and the deploying machine are lost; their databases later wait for the failback."""
    demo_city, away = (
        town.demo_city,
        next(s for s in load_sites(town.demo_city.cloud, town.demo_city.layout) if s.name == "away"),
    )
    led_from(town.duty, "north")
    with BackgroundClients(demo_city, "city-loss") as outside:
        town.lab("power off --site north --site south")
        with dark(demo_city.home, town.stores["north"], town.stores["south"]):
            duty = seated(town, away.seat, tmp_path)
            found = duty.recover(1, "north", "south")["services"]["records"]
    assert (found["situation"], found["leader"]) == ("dr-leads-alone", "away")
    told("city lost", outside.measure_impact())

    duty.govcloud.environ["GOVCLOUD_STORE"] = town.duty.govcloud.environ["GOVCLOUD_STORE"]
    with BackgroundClients(demo_city, "city-back") as outside:
        town.lab("power on --site north --site south")
        town.lab("up")
        nobody_leads(demo_city, "north", "south")
        assert duty.recover(0, signed=True)["services"]["records"]["situation"] == "well"
    assert told("city back", outside.measure_impact()).lost == 0


@contextmanager
def dark(*folders: Path) -> Iterator[None]:
    """Nobody reaches these folders."""
    for folder in folders:
        folder.rename(folder.with_name(f"{folder.name}.dark"))
    yield
    for folder in folders:
        folder.with_name(f"{folder.name}.dark").rename(folder)


def nobody_leads(demo_city: DeployedCity, *sites: str) -> None:
    """See for as long as databases need to lead after a boot that none does at these sites."""
    databases = [place for place in demo_city.fleet.running(Component.PATRONI) if place.site in sites]
    until = time.monotonic() + BOOT_S
    while time.monotonic() < until:
        for place in databases:
            with suppress(NoAnswer):
                assert read_patroni(demo_city.web, place.address).role != "primary", place.name
        time.sleep(1)


def seated(town: Town, seat: str, folder: Path) -> OnCallOperator:
    """Return who has joined at the DR site: with its entry of clouds.yaml, the passphrase, and the store's copy there."""
    demo_city = town.demo_city
    entries = yaml.safe_load((demo_city.folder / "clouds.yaml").read_text(encoding="utf-8"))["clouds"]
    own = {"clouds": {name: entry for name, entry in entries.items() if name.endswith("-away")}}
    (folder / "clouds.yaml").write_text(yaml.safe_dump(own), encoding="utf-8")
    (folder / "home").mkdir(mode=0o700)
    shutil.copy(demo_city.home.with_name(f"{demo_city.home.name}.dark") / "passphrase", folder / "home")
    operator = Govcloud(
        folder / "home", folder / "clouds.yaml", without_lab(demo_city.layout, seat), LOGNAME="zhao.min"
    )
    (joined,) = operator.run("join", f"file://{town.stores['away']}", "--output", folder, "--json").document["clouds"]
    return OnCallOperator(operator, Path(joined["topology"]), town.duty.people)
