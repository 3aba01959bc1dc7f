"""Which hosts a changed secret selects for configuration."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

from inventories.credentials import refresh_secrets
from inventories.derive import derive_inventory
from playbooks.controller.selection import ConfigureOptions, select_hosts
from tests.inventories import clouds


def test_given_secret_changes_only_its_applications_hosts() -> None:
    """The topology is the same, so nothing else would make a deployment deliver the secret."""
    data = clouds.topology()
    keys = {"template": "office", "tier": "critical", "program": {"units": ["a.service"]}}
    data["departments"]["roads"]["applications"] = {
        name: keys | {"needs": {"key": {"secret": "given"}}} for name in ("cases", "maps")
    }
    hosts = clouds.hosts(data)
    loaded: Any = SimpleNamespace(
        registry=hosts, cloud=hosts.cloud, inventory=derive_inventory(hosts), deployed=SimpleNamespace(servers={})
    )
    unset = refresh_secrets(hosts, None, datetime.now(UTC))
    given = replace(unset, passwords={**unset.passwords, "application/roads_cases_key": "a value"})

    before, after = (select_hosts(loaded, secrets, (), {}, ConfigureOptions()).digests for secrets in (unset, given))

    assert [host for host in after if after[host] != before[host]] == ["roads-cases-east-1", "roads-cases-west-1"]
