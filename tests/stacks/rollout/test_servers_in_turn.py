"""Tests of deploying server changes with the real program against in-memory sites."""

from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from threading import Event
from typing import Any
from unittest.mock import patch

import pytest
import yaml

from govcloud.errors import GateRefused, OutsideFailed
from govcloud.text import Text
from stacks.engine.secrets import SecretsCipher
from stacks.rollout import embedded
from stacks.rollout.claims import SiteClaims
from stacks.rollout.effects import INSTANCE
from stacks.rollout.embedded import EmbeddedEngine
from stacks.rollout.options import RunOptions
from stacks.rollout.preview import DeployBackends
from stacks.rollout.report import RunReport
from stacks.rollout.workspace import Workspace
from tests.stacks import small
from tests.stacks.city import FakeTerminal, records_of
from tests.stacks.commands import deploy, preview
from tests.stacks.memory import MemorySite
from tests.stacks.recorder import REACH
from topology.addressing import ledger

pytestmark = pytest.mark.slow

DATABASES = ("citizen-db-east-1", "citizen-db-west-1", "citizen-db-far-1")


class SmallCloud:
    """The small cloud in a folder, with its sites in memory."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.site, self.data = folder, MemorySite(), small.topology()
        line = {"kind": "leased", "latency_ms": 1, "bandwidth_mbps": 1000, "carrier": "unicom"}
        self.data["links"] = [
            {"between": pair, **line} for pair in (["east", "west"], ["east", "far"], ["west", "far"])
        ]
        members = {"east": 1, "west": 1, "far": 1}
        self.data["services"]["quorum"] = {"kind": "etcd", "department": "data", "placement": members}
        (folder / "images").mkdir()
        (folder / "images" / "debian-12.raw").write_bytes(b"disk")

    def make(self, workspace: Workspace, options: RunOptions, _: FakeTerminal) -> DeployBackends:
        engine = EmbeddedEngine(workspace.home.states, SecretsCipher("words"), self.site.connect, workspace.folder, 4)
        return DeployBackends(
            lambda _: engine, lambda _: {}, lambda *_: {}, lambda sites, _: dict.fromkeys(sites, NO_CLAIMS)
        )

    def write(self) -> Path:
        path = self.folder / "town.yaml"
        path.write_text(yaml.safe_dump(self.data, allow_unicode=True, sort_keys=False), encoding="utf-8")
        return path

    def deploy(self, turn: Any = None) -> RunReport:
        with patch("operations.deploy.RestartCoordinator", return_value=turn) if turn else nullcontext():
            return deploy(self.write(), RunOptions(yes=True), FakeTerminal(), self.make)

    def flavors(self) -> Mapping[str, str]:
        """Return the name of each database server's flavor."""
        objects = self.site.objects
        names = {id_: str(inputs["name"]) for id_, (_, inputs) in objects.items() if "vcpus" in inputs}
        servers = [inputs for type_, inputs in objects.values() if type_ == INSTANCE and inputs["name"] in DATABASES]
        return {str(one["name"]): names.get(str(one["flavorId"]), "gone") for one in servers}


NO_CLAIMS = SiteClaims({})


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SmallCloud:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(embedded, "read_site_access", lambda _: REACH)
    made = SmallCloud(tmp_path)
    assert made.deploy().exit_code == 0
    return made


def test_database_resize_stops_on_failure_and_resumes(town: SmallCloud) -> None:
    """If the second server does not recover, the next deploy resizes the third."""
    town.data["services"]["citizen-db"]["flavor"] = {"vcpus": 2, "ram_gb": 8, "disk_gb": 10}
    (affected,) = preview(town.write(), RunOptions(), FakeTerminal(), town.make).affected_servers
    assert {server.name for server in affected.servers} == set(DATABASES)
    seen: list[int] = []

    def turn(_: str, servers: Sequence[str], __: Event) -> str:
        seen.append(sum(name == "smallcity-2c-8g-10d" for name in town.flavors().values()))
        if len(servers) == 1:
            raise OutsideFailed(Text("it is not back", "未恢复"))
        return servers[0]

    halted = town.deploy(turn)
    assert (halted.exit_code, len(halted.waiting), seen) == (5, 1, [0, 1, 2])
    (stack,) = (name for name, record in records_of(town.folder / "home").items() if record["result"] != "done")
    assert stack.removeprefix("smallcity.").removesuffix(".data") in next(iter(halted.waiting))

    done = town.deploy()
    assert (done.exit_code, done.waiting) == (0, frozenset())
    assert set(town.flavors().values()) == {"smallcity-2c-8g-10d"}
    assert town.deploy().ended == ()


@pytest.mark.parametrize(
    ("field", "value", "advice"),
    [("volume_gb", 40, "volume_gb to 50"), ("flavor", {"vcpus": 1, "ram_gb": 1, "disk_gb": 5}, "disk_gb to 10")],
)
def test_shrinking_a_disk_is_refused_before_any_change(town: SmallCloud, field: str, value: Any, advice: str) -> None:
    """The error gives the size to set."""
    town.data["services"]["citizen-db"][field] = value
    town.site.calls.clear()
    with pytest.raises(GateRefused) as refused:
        town.deploy()

    assert refused.value.code == "disk-shrink-refused"
    assert advice in refused.value.fix.en
    assert {call for call, _ in town.site.calls} <= {"invoke"}


def test_change_of_a_server_address_is_refused(town: SmallCloud) -> None:
    """Deploy completes an older ledger and refuses one that would move a server."""
    path = ledger.ledger_path(town.write())
    whole = ledger.read_ledger(path)
    ledger.write_ledger(path, replace(whole, servers={}))
    town.deploy()
    assert ledger.read_ledger(path) == whole

    ledger.write_ledger(path, replace(whole, servers={key: (number + 1) % 8 for key, number in whole.servers.items()}))
    with pytest.raises(GateRefused, match=r"citizen-db-east-1 10\.") as caught:
        town.deploy()
    assert caught.value.code == "server-address-change"
