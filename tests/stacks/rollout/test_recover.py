"""Tests of rebuilding lost state from deployed resources, with the real program and engine."""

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
from stacks.encryption import open_secrets
from stacks.engine.provider import Properties
from stacks.engine.values import reveal_secrets
from stacks.rollout import embedded
from stacks.rollout.claims import NETWORK, PROJECT, ExistingObject, SiteClaims, match_claims
from stacks.rollout.embedded import EmbeddedEngine
from stacks.rollout.lost_ledger import SUBNET, ListedSubnet
from stacks.rollout.options import RunOptions
from stacks.rollout.owners import ALWAYS_MARKED, read_mark
from stacks.rollout.plan import PlanReport
from stacks.rollout.preview import DeployBackends
from stacks.rollout.recover import KEYPAIR, RecoverInputs, RecoverReport, read_private_key, recover
from stacks.rollout.workspace import Workspace
from stacks.shards import Shard
from tests.stacks import small
from tests.stacks.city import FakeTerminal, records_of
from tests.stacks.commands import deploy, open_workspace, preview
from tests.stacks.memory import USER, MemoryProvider, MemorySite

pytestmark = pytest.mark.slow

STACKS = {f"smallcity.east.{shard}" for shard in ("foundation", "data", "empty", "roads")}
CHANGES = {"create", "update", "delete"}


class DeployedCloud:
    """Three in-memory sites, their topology, and the machines of two operators."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.sites = folder, {site: MemorySite() for site in ("east", "west", "far")}
        self.path = folder / "city.yaml"
        content = small.topology()
        quorum = {"kind": "etcd", "department": "data", "placement": dict.fromkeys(self.sites, 1)}
        content["services"]["quorum"] = quorum
        self.path.write_text(yaml.safe_dump(content, allow_unicode=True), encoding="utf-8")
        (folder / "images").mkdir(exist_ok=True)
        (folder / "images" / "debian-12.raw").write_bytes(b"an image")
        self.unreachable_sites: set[str] = set()
        self.servers: dict[str, str] = {}
        self._monkeypatch = monkeypatch
        monkeypatch.setattr(embedded, "read_site_access", lambda entry: SiteAccess(auth_url=f"https://{entry}"))
        self.switch_machine("first")

    def switch_machine(self, machine: str) -> None:
        self._monkeypatch.setenv("GOVCLOUD_HOME", str(self.folder / machine))
        for site in self.sites.values():
            site.calls.clear()

    def changes(self) -> Counter[str]:
        """Return how often the sites were changed by this machine, by operation and type."""
        return Counter(f"{op} {type_}" for site in self.sites.values() for op, type_ in site.calls if op in CHANGES)

    def of(self, type_: str, site: str = "east") -> dict[str, Properties]:
        return {id_: properties for id_, (of, properties) in self.sites[site].objects.items() if of == type_}

    def make(self, workspace: Workspace, options: RunOptions, terminal: FakeTerminal) -> DeployBackends:
        secrets = open_secrets(workspace.home, os.environ, terminal.note)
        engine = EmbeddedEngine(workspace.home.states, secrets, self._connect, workspace.folder, options.parallel)
        return DeployBackends(lambda _: engine, self._reach, lambda *_: {}, self._claims)

    def _connect(self, package: str, inputs: Mapping[str, Any]) -> MemoryProvider:
        entry = inputs.get("cloud") or str(inputs["authUrl"]).removeprefix("https://")
        return self.sites[entry].connect(package, inputs)

    def _reach(self, sites: Mapping[str, str]) -> Mapping[str, GovcloudError]:
        return {
            site: SiteUnreachable(Text("dark", "暗"), where=site) for site in sites if site in self.unreachable_sites
        }

    def _claims(self, sites: Mapping[str, str], shards: Sequence[Shard]) -> dict[str, SiteClaims | GovcloudError]:
        def seen(site: str) -> list[ExistingObject]:
            return [
                ExistingObject(t, o["name"], read_mark(o))
                for t in (PROJECT, NETWORK)
                for o in self.of(t, site).values()
            ]

        return {site: match_claims([s for s in shards if s.site == site], seen(site)) for site in sites}

    def subnets(self, sites: Mapping[str, str]) -> Mapping[str, Sequence[ListedSubnet] | GovcloudError]:
        errors = self._reach(sites)
        return {
            s: errors.get(s) or [ListedSubnet(o["name"], o["cidr"], read_mark(o)) for o in self.of(SUBNET, s).values()]
            for s in sites
        }

    def deploy(self, *sites: str) -> None:
        assert deploy(self.path, RunOptions(sites, yes=True), FakeTerminal(), self.make).exit_code == 0

    def plan(self, *sites: str) -> PlanReport:
        return preview(self.path, RunOptions(sites), FakeTerminal(), self.make)

    def recover(self, *sites: str, keys: Sequence[Path] = (), says: str = "yes") -> RecoverReport:
        given = RecoverInputs(self.servers.update, [read_private_key(key) for key in keys], self.make, self.subnets)
        return recover(open_workspace(self.path, os.environ, sites), RunOptions(sites), FakeTerminal(says), given)


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> DeployedCloud:
    """A cloud whose east site was deployed from the first machine."""
    folder = tmp_path_factory.mktemp("built")
    with pytest.MonkeyPatch.context() as patched:
        city = DeployedCloud(folder, patched)
        city.deploy("east")
    return city


@pytest.fixture
def city(built: DeployedCloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> DeployedCloud:
    """A copy of the deployed cloud, seen from the second machine."""
    copytree(built.folder, tmp_path, dirs_exist_ok=True)
    city = DeployedCloud(tmp_path, monkeypatch)
    for name, site in city.sites.items():
        site.objects, site.numbers = deepcopy(built.sites[name].objects), itertools.count(1000)
    city.switch_machine("second")
    return city


def new_key(folder: Path, kind: str = "ed25519", phrase: str = "") -> Path:
    path = folder / f"{kind}{phrase}"
    subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", phrase, "-f", path], check=True, timeout=20)
    return path


def test_recovered_cloud_has_nothing_to_change(city: DeployedCloud) -> None:
    """Recovery changes only the builder accounts, and the next plan is empty."""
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
        "topology",
        "topology.json",
        "records",
        "salt",
        "lock",
    }


def test_recovered_state_equals_the_lost_state(city: DeployedCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """Resource ids and the outputs that inventories read are the same."""

    def read_state() -> dict[str, Any]:
        home = get_state_directory("smallcity", os.environ)
        engine = EmbeddedEngine(
            home.states, open_secrets(home, os.environ, lambda _: None), city._connect, city.folder, 4
        )
        outputs = {stack: reveal_secrets(dict(engine._outputs(stack) or {})) for stack in STACKS}
        for stack_outputs in outputs.values():
            stack_outputs.pop("private_key", None)
        ids = {
            r["urn"]: r.get("id") for stack in STACKS for r in engine.resources(stack) if r["type"][:9] == "openstack"
        }
        return {"outputs": outputs, "ids": ids}

    city.recover("east")
    recovered = read_state()
    monkeypatch.setenv("GOVCLOUD_HOME", str(city.folder / "first"))
    assert recovered == read_state()
    assert len(recovered["ids"]) > 80


def test_recovery_reports_lost_private_keys(city: DeployedCloud) -> None:
    """The exit code is 1, the report explains --key, and service servers are passed on."""
    report = city.recover("east")
    problems = {row.stack: row.problems for row in report.rows if row.problems}
    assert report.exit_code == 1
    assert set(problems) == {"smallcity.east.data", "smallcity.east.roads"}
    assert "state recover" in problems["smallcity.east.data"][0]
    assert "--key FILE" in problems["smallcity.east.data"][0]
    assert set(city.servers) == {"citizen-db-east-1", "quorum-east-1"}
    assert set(city.servers.values()) < set(city.of("openstack:compute/instance:Instance"))


def test_operator_key_replaces_lost_keys(city: DeployedCloud, tmp_path: Path) -> None:
    """A second recovery with --key replaces the key pairs without changing any server."""
    key = new_key(tmp_path)
    city.recover("east")
    city.switch_machine("second")
    report = city.recover("east", keys=[key])

    assert (report.exit_code, {row.stack for row in report.rows}) == (
        0,
        {"smallcity.east.data", "smallcity.east.roads"},
    )
    assert {properties["publicKey"] for properties in city.of(KEYPAIR).values()} == {read_private_key(key).public}
    assert city.changes() == {f"update {USER}": 2, f"delete {KEYPAIR}": 2, f"create {KEYPAIR}": 2}
    assert city.plan("east").stacks_to_run == ()
    assert key.read_text() not in "".join(
        path.read_text() for path in get_state_directory("smallcity", os.environ).states.iterdir()
    )


def test_original_private_key_is_restored(city: DeployedCloud, tmp_path: Path) -> None:
    """Supplying the key of an existing pair leaves the pair unchanged."""
    keys = [new_key(tmp_path, "rsa"), new_key(tmp_path)]
    for properties in city.of(KEYPAIR).values():
        properties["publicKey"] = f"{read_private_key(keys[1]).public} made by Nova"
    assert city.recover("east", keys=keys).exit_code == 0
    assert city.changes() == {f"update {USER}": 3}


def test_unusable_private_key_is_refused(tmp_path: Path) -> None:
    """A file that is not a key and a key with a passphrase are both invalid input."""
    (tmp_path / "text").write_text("not a key")
    for path in (tmp_path / "text", new_key(tmp_path, phrase="sealed")):
        with pytest.raises(GovcloudError) as refused:
            read_private_key(path)
        assert refused.value.code == "private-key-unusable"
        assert refused.value.exit_code == 3


def test_unconfirmed_recovery_changes_nothing(city: DeployedCloud) -> None:
    """Neither the sites nor the local records change."""
    with pytest.raises(GateRefused) as caught:
        city.recover("east", says="no")
    assert caught.value.code == "not-confirmed"
    assert (city.changes(), records_of(city.folder / "second")) == ({}, {})


def test_stack_with_an_ambiguous_resource_is_not_recovered(city: DeployedCloud) -> None:
    """The other stacks are recovered, and this one once its mark is unique."""
    type_, name = NETWORK, "data-extranet"
    ((id_, properties),) = (
        (id_, properties) for id_, properties in city.of(type_).items() if properties["name"] == name
    )
    city.sites["east"].objects["#twin#"] = (type_, dict(properties))
    report = city.recover("east")

    assert {row.stack for row in report.rows} == STACKS - {"smallcity.east.data"}
    assert f"Network {name}: " in report.messages[0].what.en
    assert ", ".join(sorted((id_, "#twin#"))) in report.messages[0].what.en
    assert city.plan("east").exit_code == 4

    city.sites["east"].objects["#twin#"] = (type_, {**properties, "description": "a copy of Wang's"})
    assert {row.stack for row in city.recover("east").rows} == {"smallcity.east.data"}
    assert city.plan("east").stacks_to_run == ()


def test_missing_object_is_planned_after_recovery(city: DeployedCloud) -> None:
    """The next deploy creates what was deleted manually."""
    (id_,) = (
        id_
        for id_, properties in city.of("openstack:identity/groupV3:GroupV3").items()
        if properties["name"] == "roads-use"
    )
    city.sites["east"].objects.pop(id_)
    city.recover("east")
    plan = city.plan("east")
    assert [stack.stack for stack in plan.stacks_to_run] == ["smallcity.east.roads"]
    assert {(str(c.op), c.urn.rpartition("::")[2]) for c in plan.stacks_to_run[0].changes if c.op != "same"} >= {
        ("create", "roads-use")
    }


def test_cloud_with_legacy_marks_is_recovered(city: DeployedCloud) -> None:
    """The next plan only updates the objects, to add current marks."""
    for type_, properties in city.sites["east"].objects.values():
        server = str(properties.get("description") or "").split()[2:]
        properties["description"] = "govcloud smallcity data" if type_ in ALWAYS_MARKED else "".join(server)
        properties.pop("properties", None)
        (properties.get("metadata") or {}).pop("govcloud", None)
    report = city.recover("east")
    assert report.errors == ()

    assert {row.stack for row in report.rows} == STACKS
    assert set(city.plan("east").counts("east")) == {"same", "update"}


def test_lost_ledger_is_rebuilt_from_the_subnets(city: DeployedCloud, tmp_path: Path) -> None:
    """The rebuilt ledger has the original entries."""
    file = tmp_path / "city.addresses.yaml"
    before = file.read_text()
    file.unlink()
    assert city.recover("east").errors == ()
    rows = [line for line in before.splitlines() if "east" in line or "data" in line or "roads" in line]
    assert set(rows) <= set(file.read_text().splitlines())
    assert city.plan("east").stacks_to_run == ()


def test_lost_ledger_is_not_rebuilt_while_a_site_is_unreachable(city: DeployedCloud, tmp_path: Path) -> None:
    """The addresses of an unreachable site cannot be guessed."""
    (tmp_path / "city.addresses.yaml").unlink()
    city.unreachable_sites = {"far"}
    with pytest.raises(GateRefused) as caught:
        city.recover("east")
    assert caught.value.code == "site-subnets-unreadable"
    assert not (tmp_path / "city.addresses.yaml").exists()


def test_ledger_of_another_cloud_is_refused(city: DeployedCloud, tmp_path: Path) -> None:
    """With other addresses, every network would be replaced."""
    file = tmp_path / "city.addresses.yaml"
    content = yaml.safe_load(file.read_text())
    content["departments"]["data"] += 1
    file.write_text(yaml.safe_dump(content, sort_keys=False))
    with pytest.raises(GateRefused, match="data-extranet at east") as caught:
        city.recover("east")
    assert caught.value.code == "ledger-deployment-mismatch"
    assert city.changes() == {}


def test_recovery_with_an_unreachable_site_recovers_the_others(
    city: DeployedCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The unreachable site is reported, and an empty site is skipped."""
    city.unreachable_sites = {"far"}
    report = city.recover()
    assert (report.exit_code, {row.stack for row in report.rows}) == (5, STACKS)
    assert [message.where for message in report.messages] == ["far"]
    document = report.document()
    assert (document["exit_code"], len(document["stacks"]), len(document["errors"])) == (5, 4, 1)
    assert json.dumps(document)


def test_repeated_recovery_does_nothing(city: DeployedCloud) -> None:
    """With complete state, recovery neither prompts nor changes anything."""
    city.recover("east")
    city.switch_machine("second")
    report = city.recover("east", says="never asked")
    assert (report.exit_code, report.rows, city.changes()) == (0, (), {})
