"""Tests of servers and of the settings that they take from their site, with the real program and engine."""

from pathlib import Path

import pytest

from stacks.engine.events import Op
from stacks.engine.secrets import SecretsCipher
from stacks.rollout import embedded
from stacks.rollout.embedded import EmbeddedEngine
from stacks.rollout.engines import EngineOptions
from tests.stacks import small
from tests.stacks.memory import MemorySite
from tests.stacks.recorder import REACH

pytestmark = pytest.mark.slow


def test_volume_zone_applies_only_to_new_volumes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Setting or changing the zone would otherwise replace the volumes that hold data."""
    monkeypatch.setattr(embedded, "read_site_access", lambda _: REACH)
    site = MemorySite()
    engine = EmbeddedEngine(tmp_path, SecretsCipher("a passphrase"), site.connect, tmp_path, 4)
    data = small.topology()
    engine.build(small.shards(data)[0], EngineOptions())

    for count, zone in enumerate((None, "cinder-1", "cinder-2"), 1):
        data["sites"]["east"]["volume_zone"], data["templates"]["web"]["count"] = zone, count
        shard = next(one for one in small.shards(data) if one.stack == "smallcity.east.data")
        outcome = engine.build(shard, EngineOptions())
        assert outcome.failures == []
        assert {change.op for change in outcome.changes if change.type.endswith(":Volume")} <= {Op.SAME, Op.CREATE}

    volumes = (inputs for type_, inputs in site.objects.values() if type_.endswith(":Volume"))
    assert {volume["name"]: volume.get("availabilityZone") for volume in volumes} == {
        "citizen-db-east-1": None,
        "data-portal-1": None,
        "data-portal-2": "cinder-1",
        "data-portal-3": "cinder-2",
    }


def build_east(folder: Path, monkeypatch: pytest.MonkeyPatch, data: dict) -> tuple[MemorySite, EmbeddedEngine]:
    monkeypatch.setattr(embedded, "read_site_access", lambda _: REACH)
    site = MemorySite()
    engine = EmbeddedEngine(folder, SecretsCipher("a passphrase"), site.connect, folder, 4)
    for shard in small.shards(data):
        if shard.stack in {"smallcity.east.foundation", "smallcity.east.data"}:
            assert engine.build(shard, EngineOptions()).failures == []
    return site, engine


def test_settings_of_the_site_reach_its_resources(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    data, pages = small.topology(), {"hw:mem_page_size": "large"}
    data["sites"]["east"] |= {"volume_type": "ssd", "flavor_properties": pages, "dns_servers": ["10.250.0.53"]}
    data["services"]["citizen-db"]["volume_type"] = "luks"

    site, _ = build_east(tmp_path, monkeypatch, data)

    def select(kind: str) -> list[dict]:
        return [inputs for type_, inputs in site.objects.values() if type_.endswith(f":{kind}")]

    types = {one["name"]: one["volumeType"] for one in select("Volume")}
    assert (types["citizen-db-east-1"], types["data-portal-1"]) == ("luks", "ssd")
    assert {str(one["extraSpecs"]) for one in select("Flavor")} == {str(pages)}
    resolvers = {(one["enableDhcp"], *one.get("dnsNameservers", ())) for one in select("Subnet")}
    assert resolvers == {(True, "10.250.0.53"), (False,)}


def test_server_waits_for_its_router_and_the_previous_replica(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    data = small.topology()
    data["templates"]["web"]["count"] = 2

    _, engine = build_east(tmp_path, monkeypatch, data)

    first, second = (one for one in engine.resources("smallcity.east.data") if ":Instance::data-portal" in one["urn"])
    assert first["urn"] in second["dependencies"]
    assert any(":RouterInterface::" in urn for urn in first["dependencies"])


@pytest.mark.parametrize("is_set_first", [True, False])
def test_boot_from_volume_applies_only_to_new_servers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_set_first: bool
) -> None:
    data = small.topology()
    data["sites"]["east"] |= {"boot_from_volume": is_set_first, "volume_type": "ssd"}
    data["templates"]["web"]["count"] = 1
    site, engine = build_east(tmp_path, monkeypatch, data)

    data["sites"]["east"]["boot_from_volume"], data["templates"]["web"]["count"] = not is_set_first, 2
    shard = next(one for one in small.shards(data) if one.stack == "smallcity.east.data")
    outcome = engine.build(shard, EngineOptions())

    assert outcome.failures == []
    assert {change.op for change in outcome.changes if change.type.endswith(":Instance")} <= {Op.SAME, Op.CREATE}
    servers = {inputs["name"]: inputs for type_, inputs in site.objects.values() if type_.endswith(":Instance")}
    local, on_volume = (servers[f"data-portal-{number}"] for number in ((2, 1) if is_set_first else (1, 2)))
    assert "blockDevices" not in local
    assert "imageId" not in on_volume
    assert on_volume["blockDevices"] == [
        {
            "sourceType": "image",
            "uuid": local["imageId"],
            "destinationType": "volume",
            "volumeSize": data["templates"]["web"]["flavor"]["disk_gb"],
            "volumeType": "ssd",
            "bootIndex": 0,
            "deleteOnTermination": True,
        }
    ]
