"""A second machine rebuilds the state of a city from what stands, with the real programs and the real engine."""

from __future__ import annotations

import itertools
import json
import os
import subprocess
from collections import Counter
from collections.abc import Mapping, Sequence
from copy import deepcopy
from pathlib import Path
from shutil import copytree
from typing import Any

import pytest
import yaml

from govcloud.errors import GateRefused, GovcloudError, SiteUnreachable
from govcloud.home import get_state_directory
from govcloud.text import Text
from stacks.access import SiteAccess
from stacks.engine.provider import Properties
from stacks.engine.values import reveal_secrets
from stacks.rollout import embedded
from stacks.rollout.claims import NETWORK, PROJECT, ExistingObject, SiteClaims, match_claims
from stacks.rollout.deploy import deploy, preview
from stacks.rollout.embedded import EmbeddedEngine
from stacks.rollout.encryption import open_secrets
from stacks.rollout.lost_ledger import SUBNET, ListedSubnet
from stacks.rollout.options import RunOptions
from stacks.rollout.owners import ALWAYS_MARKED, read_mark
from stacks.rollout.plan import PlanReport
from stacks.rollout.preview import DeployBackends
from stacks.rollout.private_keys import KEYPAIR, read_private_key
from stacks.rollout.recover import RecoverInputs, recover
from stacks.rollout.recover_report import RecoverReport
from stacks.rollout.workspace import Workspace
from stacks.shards import Shard
from tests.stacks import small
from tests.stacks.city import FakeTerminal, records_of
from tests.stacks.memory import USER, MemoryProvider, MemorySite

pytestmark = pytest.mark.slow

STACKS = {f"smallcity.east.{shard}" for shard in ("foundation", "data", "empty", "roads")}
CHANGES = {"create", "update", "delete"}


class City:
    """Three sites in memory, the topology that they are built from, and the machines of two operators."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.sites = folder, {site: MemorySite() for site in ("east", "west", "far")}
        self.path = folder / "city.yaml"
        content = small.topology()
        quorum = {"kind": "etcd", "department": "data", "placement": dict.fromkeys(self.sites, 1)}
        content["services"]["quorum"] = quorum
        self.path.write_text(yaml.safe_dump(content, allow_unicode=True), encoding="utf-8")
        (folder / "images").mkdir(exist_ok=True)
        (folder / "images" / "debian-12.raw").write_bytes(b"an image")
        self.dark: set[str] = set()
        self.servers: dict[str, str] = {}
        self._monkeypatch = monkeypatch
        monkeypatch.setattr(embedded, "read_site_access", lambda entry: SiteAccess(auth_url=f"https://{entry}"))
        self.sit_at("first")

    def sit_at(self, machine: str) -> None:
        self._monkeypatch.setenv("GOVCLOUD_HOME", str(self.folder / machine))
        for site in self.sites.values():
            site.calls.clear()

    def changes(self) -> Counter[str]:
        """Return how often the sites were changed by this machine, by operation and type."""
        return Counter(f"{op} {type_}" for site in self.sites.values() for op, type_ in site.calls if op in CHANGES)

    def of(self, type_: str, site: str = "east") -> dict[str, Properties]:
        return {id_: held for id_, (of, held) in self.sites[site].objects.items() if of == type_}

    def make(self, workspace: Workspace, options: RunOptions, terminal: FakeTerminal) -> DeployBackends:
        secrets = open_secrets(workspace.home, os.environ, terminal.note)
        engine = EmbeddedEngine(workspace.home.states, secrets, self._connect, workspace.folder, options.parallel)
        return DeployBackends(lambda _: engine, self._reach, lambda *_: {}, self._claims)

    def _connect(self, package: str, inputs: Mapping[str, Any]) -> MemoryProvider:
        entry = inputs.get("cloud") or str(inputs["authUrl"]).removeprefix("https://")
        return self.sites[entry].connect(package, inputs)

    def _reach(self, sites: Mapping[str, str]) -> Mapping[str, GovcloudError]:
        return {site: SiteUnreachable(Text("dark", "暗"), where=site) for site in sites if site in self.dark}

    def _claims(self, sites: Mapping[str, str], shards: Sequence[Shard]) -> dict[str, SiteClaims | GovcloudError]:
        def seen(site: str) -> list[ExistingObject]:
            return [
                ExistingObject(t, o["name"], read_mark(o))
                for t in (PROJECT, NETWORK)
                for o in self.of(t, site).values()
            ]

        return {site: match_claims([s for s in shards if s.site == site], seen(site)) for site in sites}

    def subnets(self, sites: Mapping[str, str]) -> Mapping[str, Sequence[ListedSubnet] | GovcloudError]:
        dark = self._reach(sites)
        return {
            s: dark.get(s) or [ListedSubnet(o["name"], o["cidr"], read_mark(o)) for o in self.of(SUBNET, s).values()]
            for s in sites
        }

    def deploy(self, *sites: str) -> None:
        assert deploy(self.path, RunOptions(sites, yes=True), FakeTerminal(), self.make).exit_code == 0

    def plan(self, *sites: str) -> PlanReport:
        return preview(self.path, RunOptions(sites), FakeTerminal(), self.make)

    def recover(self, *sites: str, keys: Sequence[Path] = (), says: str = "yes") -> RecoverReport:
        given = RecoverInputs(self.servers.update, [read_private_key(key) for key in keys], self.make, self.subnets)
        return recover(self.path, RunOptions(sites), FakeTerminal(says), given)


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> City:
    """A city whose eastern site was built by the first machine."""
    folder = tmp_path_factory.mktemp("built")
    with pytest.MonkeyPatch.context() as patched:
        city = City(folder, patched)
        city.deploy("east")
    return city


@pytest.fixture
def city(built: City, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> City:
    """A copy of it; the test is at the second machine."""
    copytree(built.folder, tmp_path, dirs_exist_ok=True)
    city = City(tmp_path, monkeypatch)
    for name, site in city.sites.items():
        site.objects, site.numbers = deepcopy(built.sites[name].objects), itertools.count(1000)
    city.sit_at("second")
    return city


def new_key(folder: Path, kind: str = "ed25519", phrase: str = "") -> Path:
    path = folder / f"{kind}{phrase}"
    subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", phrase, "-f", path], check=True, timeout=20)
    return path


def test_recovered_city_has_nothing_to_change(city: City) -> None:
    """Refused before, rebuilt, and planned as it stands; only the accounts that build were changed."""
    assert city.plan("east").exit_code == 4
    report = city.recover("east")
    changed = city.changes()
    plan = city.plan("east")

    assert {row.stack: (row.result, row.engine) for row in report.rows} == dict.fromkeys(STACKS, ("done", "embedded"))
    assert report.errors == ()
    assert changed == {f"update {USER}": 3}
    assert (plan.exit_code, plan.stacks_to_run) == (0, ())
    city.deploy("east")
    assert city.changes() == changed
    assert {path.name for path in get_state_directory("smallcity", os.environ).folder.iterdir()} == {
        "states",
        "records",
        "salt",
        "lock",
    }


def test_recovered_state_holds_what_the_lost_one_held(city: City, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each resource with the id it had, and the outputs that inventories read."""

    def held() -> dict[str, Any]:
        home = get_state_directory("smallcity", os.environ)
        engine = EmbeddedEngine(
            home.states, open_secrets(home, os.environ, lambda _: None), city._connect, city.folder, 4
        )
        outputs = {stack: reveal_secrets(dict(engine._outputs(stack) or {})) for stack in STACKS}
        for told in outputs.values():
            told.pop("private_key", None)
        ids = {
            r["urn"]: r.get("id") for stack in STACKS for r in engine.resources(stack) if r["type"][:9] == "openstack"
        }
        return {"outputs": outputs, "ids": ids}

    city.recover("east")
    recovered = held()
    monkeypatch.setenv("GOVCLOUD_HOME", str(city.folder / "first"))
    assert recovered == held()
    assert len(recovered["ids"]) > 80


def test_recovery_tells_of_private_keys_that_are_lost(city: City) -> None:
    """It is no full success, and says how to get in again; servers are told of before the state counts."""
    report = city.recover("east")
    problems = {row.stack: row.problems for row in report.rows if row.problems}
    assert report.exit_code == 1
    assert set(problems) == {"smallcity.east.data", "smallcity.east.roads"}
    assert "state recover" in problems["smallcity.east.data"][0]
    assert "--key FILE" in problems["smallcity.east.data"][0]
    assert set(city.servers) == {"citizen-db-east-1", "quorum-east-1"}
    assert set(city.servers.values()) < set(city.of("openstack:compute/instance:Instance"))


def test_operators_own_key_takes_the_place_of_lost_ones(city: City, tmp_path: Path) -> None:
    """Also afterwards: the pairs become his, no server is touched, and nothing is left to change."""
    key = new_key(tmp_path)
    city.recover("east")
    city.sit_at("second")
    report = city.recover("east", keys=[key])

    assert (report.exit_code, {row.stack for row in report.rows}) == (
        0,
        {"smallcity.east.data", "smallcity.east.roads"},
    )
    assert {held["publicKey"] for held in city.of(KEYPAIR).values()} == {read_private_key(key).public}
    assert city.changes() == {f"update {USER}": 2, f"delete {KEYPAIR}": 2, f"create {KEYPAIR}": 2}
    assert city.plan("east").stacks_to_run == ()
    assert key.read_text() not in "".join(
        path.read_text() for path in get_state_directory("smallcity", os.environ).states.iterdir()
    )


def test_private_key_of_a_pair_is_put_back(city: City, tmp_path: Path) -> None:
    """Whoever still has it changes nothing at the site."""
    keys = [new_key(tmp_path, "rsa"), new_key(tmp_path)]
    for held in city.of(KEYPAIR).values():
        held["publicKey"] = f"{read_private_key(keys[1]).public} made by Nova"
    assert city.recover("east", keys=keys).exit_code == 0
    assert city.changes() == {f"update {USER}": 3}


def test_key_that_cannot_be_used_is_refused(tmp_path: Path) -> None:
    """Neither a file that is none nor one sealed by a passphrase; nothing of it is in the message."""
    (tmp_path / "text").write_text("not a key")
    for path in (tmp_path / "text", new_key(tmp_path, phrase="sealed")):
        with pytest.raises(GovcloudError, match="no private key that can be used") as refused:
            read_private_key(path)
        assert refused.value.exit_code == 3


def test_recovery_not_confirmed_touches_nothing(city: City) -> None:
    """The question says what old states lose."""
    with pytest.raises(GateRefused, match="not confirmed"):
        city.recover("east", says="no")
    assert (city.changes(), records_of(city.folder / "second")) == ({}, {})


def test_stack_that_is_unclear_is_left_out(city: City) -> None:
    """Two networks that could be it: the department stays unknown, the others count; marked, it is found."""
    type_, name = NETWORK, "data-extranet"
    ((id_, held),) = ((id_, held) for id_, held in city.of(type_).items() if held["name"] == name)
    city.sites["east"].objects["#twin#"] = (type_, dict(held))
    report = city.recover("east")

    assert {row.stack for row in report.rows} == STACKS - {"smallcity.east.data"}
    assert f"Network {name}: several could be it: {', '.join(sorted((id_, '#twin#')))}" in report.messages[0].say("en")
    assert city.plan("east").exit_code == 4

    city.sites["east"].objects["#twin#"] = (type_, {**held, "description": "a copy of Wang's"})
    assert {row.stack for row in city.recover("east").rows} == {"smallcity.east.data"}
    assert city.plan("east").stacks_to_run == ()


def test_object_that_is_missing_is_planned_and_no_more(city: City) -> None:
    """What was deleted by hand is made by the next deployment."""
    (id_,) = (id_ for id_, held in city.of("openstack:identity/groupV3:GroupV3").items() if held["name"] == "roads-use")
    city.sites["east"].objects.pop(id_)
    city.recover("east")
    plan = city.plan("east")
    assert [stack.stack for stack in plan.stacks_to_run] == ["smallcity.east.roads"]
    assert {(str(c.op), c.urn.rpartition("::")[2]) for c in plan.stacks_to_run[0].changes if c.op != "same"} >= {
        ("create", "roads-use")
    }


def test_city_from_before_the_marks_gets_them_with_the_next_deployment(city: City) -> None:
    """Recognised by what versions before wrote; marking it is all that is planned."""
    for type_, held in city.sites["east"].objects.values():
        server = str(held.get("description") or "").split()[2:]
        held["description"] = "govcloud smallcity data" if type_ in ALWAYS_MARKED else "".join(server)
        held.pop("properties", None)
        (held.get("metadata") or {}).pop("govcloud", None)
    report = city.recover("east")
    assert report.errors == ()

    assert {row.stack for row in report.rows} == STACKS
    assert set(city.plan("east").counts("east")) == {"same", "update"}


def test_lost_ledger_is_read_back_from_the_subnets(city: City, tmp_path: Path) -> None:
    """Also numbers that no hash would give."""
    file = tmp_path / "city.addresses.yaml"
    before = file.read_text()
    file.unlink()
    assert city.recover("east").errors == ()
    rows = [line for line in before.splitlines() if "east" in line or "data" in line or "roads" in line]
    assert set(rows) <= set(file.read_text().splitlines())
    assert city.plan("east").stacks_to_run == ()


def test_lost_ledger_waits_for_a_dark_site(city: City, tmp_path: Path) -> None:
    """Its numbers cannot be guessed."""
    (tmp_path / "city.addresses.yaml").unlink()
    city.dark = {"far"}
    with pytest.raises(GateRefused, match="its addresses are not known"):
        city.recover("east")
    assert not (tmp_path / "city.addresses.yaml").exists()


def test_ledger_of_another_city_is_refused(city: City, tmp_path: Path) -> None:
    """Under other addresses every network would be planned anew."""
    file = tmp_path / "city.addresses.yaml"
    content = yaml.safe_load(file.read_text())
    content["departments"]["data"] += 1
    file.write_text(yaml.safe_dump(content, sort_keys=False))
    with pytest.raises(GateRefused, match="data-extranet stands at east as"):
        city.recover("east")
    assert city.changes() == {}


def test_recovery_with_a_dark_site_does_the_others(city: City, monkeypatch: pytest.MonkeyPatch) -> None:
    """The dark one is told; where nothing stands, nothing is rebuilt."""
    city.dark = {"far"}
    report = city.recover()
    assert (report.exit_code, {row.stack for row in report.rows}) == (5, STACKS)
    assert [message.where for message in report.messages] == ["far"]
    document = report.document()
    assert (document["exit_code"], len(document["stacks"]), len(document["errors"])) == (5, 4, 1)
    assert json.dumps(document)


def test_recovery_where_all_is_known_does_nothing(city: City) -> None:
    """It may be repeated."""
    city.recover("east")
    city.sit_at("second")
    report = city.recover("east", says="never asked")
    assert (report.exit_code, report.rows, city.changes()) == (0, (), {})
