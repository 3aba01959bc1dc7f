"""Which hosts and plays a change selects for configuration."""

from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from inventories.credentials import refresh_secrets
from inventories.derive import derive_inventory
from playbooks.controller.configured import HostConfigRecord, HostConfigStatus
from playbooks.controller.plays import read_plays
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


def load_cloud_with(*applications: str, bundle: str = "bundle-1") -> Any:
    data = clouds.topology(watch=clouds.service("monitoring"))
    needs = {"db": {"database": "citizen-db"}, "docs": {"bucket": "files"}}
    keys = {"template": "office", "tier": "critical", "program": {"units": ["a.service"]}, "needs": needs}
    data["departments"]["roads"]["applications"] = dict.fromkeys(applications, keys)
    hosts = clouds.hosts(data)
    deployed = SimpleNamespace(servers={host.name: host.name for host in hosts.hosts})
    inventory = derive_inventory(hosts, Path("/nowhere", bundle))
    return SimpleNamespace(registry=hosts, cloud=hosts.cloud, inventory=inventory, deployed=deployed)


def list_plays_by_service(after: Any, options: ConfigureOptions) -> dict[str, set[str]]:
    """Return the playbooks that a change from a cloud with one application to `after` runs."""
    before, plays = load_cloud_with("cases"), read_plays()
    secrets = refresh_secrets(before.registry, None, datetime.now(UTC))
    digests = select_hosts(before, secrets, plays, {}, ConfigureOptions()).digests
    entries = {host: HostConfigRecord(host, host, one, HostConfigStatus.DONE, "") for host, one in digests.items()}
    chosen = select_hosts(after, refresh_secrets(after.registry, secrets, datetime.now(UTC)), plays, entries, options)
    return {after.registry.by_name[host].service: {p.file.stem for p in own} for host, own in chosen.plays.items()}


def test_a_new_volume_selects_all_plays_of_its_host() -> None:
    """The monitoring play uses no variable of the volume, but must create its folders there and start its services."""
    loaded, plays = load_cloud_with("cases"), read_plays()
    secrets = refresh_secrets(loaded.registry, None, datetime.now(UTC))
    host = loaded.registry.of_service("watch")[0].name
    entries = {}
    for volume in ("old", "new"):
        loaded.inventory = derive_inventory(loaded.registry, Path("/nowhere"), {host: volume})
        chosen = select_hosts(loaded, secrets, plays, entries, ConfigureOptions())
        entries = {
            name: HostConfigRecord(name, name, one, HostConfigStatus.DONE, "") for name, one in chosen.digests.items()
        }

    assert chosen.changed == (host,)
    assert {"Disk", "Monitoring"} <= {play.name for play in chosen.plays[host]}


def test_new_application_changes_one_play_of_each_service_that_it_uses() -> None:
    """The other application, etcd and the proxies are not touched."""
    found = list_plays_by_service(load_cloud_with("cases", "maps"), ConfigureOptions())

    assert "application" in found.pop("roads-maps")
    assert found.pop("watch") == {"base", "site"}  # Its /etc/hosts names the senders of logs.
    assert found == {"citizen-db": {"patroni"}, "entrance": {"dns"}, "files": {"object_store"}}


def test_new_bundle_reaches_only_the_repositories_and_outdated_hosts() -> None:
    """The others get its package index with their next change."""
    options = ConfigureOptions(to_patch=frozenset({"quorum-east-1"}))

    found = list_plays_by_service(load_cloud_with("cases", bundle="bundle-2"), options)

    assert found == {"packages": {"repository", "base"}, "quorum": {"base"}}


def test_host_that_changes_also_gets_the_new_package_index() -> None:
    """Its play may install a package that the old index does not list."""
    found = list_plays_by_service(load_cloud_with("cases", "maps", bundle="bundle-2"), ConfigureOptions())

    assert (found["citizen-db"], "roads-cases" in found) == ({"base", "patroni"}, False)


def test_refresh_runs_every_play_of_every_host() -> None:
    """This is the way to force a full run."""
    found = list_plays_by_service(load_cloud_with("cases"), ConfigureOptions(refresh=True))

    assert found["entrance"] == {"base", "haproxy", "dns", "site"}
