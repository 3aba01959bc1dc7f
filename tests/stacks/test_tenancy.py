"""Tests that a site's Keystone domain and endpoint overrides reach the departments' objects and logins."""

import json
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from stacks.engine.openstack.provider import make_provider_factory
from stacks.engine.secrets import SecretsCipher
from stacks.rollout.embedded import EmbeddedEngine
from stacks.rollout.engines import EngineOptions
from tests.stacks import small
from tests.stacks.engine.openstack.fake_site import FakeSite, answer
from tests.stacks.memory import MemoryProvider, MemorySite

IDENTITY_TYPES = tuple(f"openstack:identity/{name}" for name in ("project:Project", "user:User", "groupV3:GroupV3"))


@pytest.mark.slow
def test_department_is_built_in_the_domain_and_through_the_overrides(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The builder's real login uses what the program declares, with its own project in Cinder's URL."""
    topology, site, accounts = small.topology(), MemorySite(), []
    topology["sites"]["east"]["domain"] = "gov"

    def connect(package: str, inputs: Mapping[str, Any]) -> MemoryProvider:
        accounts.extend([inputs] if inputs.get("userName") else [])
        return site.connect(package, inputs)

    with closing(FakeSite()) as api:
        entry = {
            "auth": {"auth_url": f"{api.url}/identity/v3", "project_name": "admin"},
            "identity_endpoint_override": f"{api.url}/nat/keystone",
            "volumev3_endpoint_override": f"{api.url}/nat/v3/{'c' * 32}",
        }
        (tmp_path / "clouds.yaml").write_text(json.dumps({"clouds": {topology["sites"]["east"]["openstack"]: entry}}))
        monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
        engine = EmbeddedEngine(tmp_path, SecretsCipher("a passphrase"), connect, tmp_path, 4)
        shards = {shard.stack: shard for shard in small.shards(topology)}
        for name in ("foundation", "data"):
            assert engine.build(shards[f"smallcity.east.{name}"], EngineOptions()).failures == []
        (builder,) = accounts
        api.on("GET", "/nat/keystone/v3/roles", answer(200, {"roles": [{"id": "r", "name": "member"}]}))
        provider = make_provider_factory()("openstack", builder)

        assert provider.invoke("openstack:identity/getRole:getRole", {"name": "member"}, 20)["id"] == "r"

    domains = {(type_, inputs.get("domainId")) for type_, inputs in site.objects.values() if type_ in IDENTITY_TYPES}
    assert domains == {(type_, "id of gov") for type_ in IDENTITY_TYPES}
    assert api.logins[0]["auth"]["identity"]["password"]["user"]["domain"] == {"id": "id of gov"}
    assert json.loads(builder["endpointOverrides"])["volumev3"] == f"{api.url}/nat/v3/{builder['tenantId']}/"
