"""Selects the hosts to configure: those that match `--limit` and whose settings, secrets or packages changed."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from govcloud.errors import GovcloudError, OutsideFailed, WrongUsage
from govcloud.text import Text
from inventories.application_secrets import build_secret_variables
from inventories.credentials import CloudSecrets
from inventories.loading import LoadedInventory
from playbooks.controller.bundle.sums import CHECKSUM_FILE, file_sha256
from playbooks.controller.configured import HostConfigRecord, HostConfigStatus, changed_parts, has_run_play, host_digest
from playbooks.controller.plays import Play, groups_by_host

BUNDLE_VARIABLE = "repository_bundle"
DISK_PLAY = "Disk"


@dataclass(frozen=True)
class ConfigureOptions:
    """The options of a configuration run.

    `limit` names hosts, services, sites or groups. `refresh` also configures unchanged hosts.
    `move_data` moves data from the root disk to the volume on hosts that have one.
    Hosts in `again` are also configured on the next run, because they will have been resized by then.
    Hosts in `skip` are excluded. `secrets_only` refuses to run if other changes are waiting to be deployed.
    `renew` names the secrets to rotate, and `stages` is the number of rotation stages that may be rolled out.
    `retire_data` names the databases and S3 accounts that the topology may drop.
    A new bundle alone configures only the repositories and the hosts in `to_patch`, which need its package index.
    """

    limit: tuple[str, ...] = ()
    sites: tuple[str, ...] = ()
    refresh: bool = False
    yes: bool = False
    move_data: bool = False
    again: frozenset[str] = frozenset()
    skip: frozenset[str] = frozenset()
    secrets_only: bool = False
    renew: tuple[str, ...] = ()
    stages: int = 0
    retire_data: frozenset[str] = frozenset()
    to_patch: frozenset[str] = frozenset()


@dataclass(frozen=True)
class HostSelection:
    """The hosts of a configuration run, grouped by what happens to them.

    Hosts in `changed` are configured, hosts in `unchanged` are skipped, and hosts in `missing` have no server yet.

    `digests` maps each host to the hash of its inputs, and `plays` each changed host to the plays that it needs.
    """

    changed: tuple[str, ...]
    unchanged: tuple[str, ...]
    missing: Mapping[str, GovcloudError]
    digests: Mapping[str, str]
    plays: Mapping[str, Sequence[Play]]


def select_hosts(
    loaded: LoadedInventory,
    credentials: CloudSecrets | None,
    plays: Sequence[Play],
    entries: Mapping[str, HostConfigRecord],
    options: ConfigureOptions,
) -> HostSelection:
    """Return the hosts to configure. `credentials` may be None if no server is built yet.

    Raises WrongUsage if a limit matches no host or group.
    """
    chosen = hosts_within_limit(loaded, options)
    missing = {host: _not_built_error(host) for host in chosen if host not in loaded.deployed.servers}
    digests = {} if credentials is None else _host_digests(loaded, credentials, plays)
    built = [host for host in chosen if host not in missing]
    moving = loaded.inventory.groups.get("runs_disk", ()) if options.move_data else ()
    asked = built if options.refresh else moving
    groups, needed = groups_by_host(loaded.inventory.groups), {}
    for host in built:
        own, entry = [play for play in plays if play.targets(groups[host])], entries.get(host)
        if host in asked or not entry or not _is_configured(entry, loaded):
            needed[host] = own
        elif changed := _list_changed_plays(own, entry, digests[host], loaded.inventory.variables[host], options):
            needed[host] = changed
    return HostSelection(tuple(needed), tuple(host for host in built if host not in needed), missing, digests, needed)


def hosts_within_limit(loaded: LoadedInventory, options: ConfigureOptions) -> tuple[str, ...]:
    known = _limit_targets(loaded)
    # Accept a group name with Ansible's underscores or with the hyphens used everywhere else.
    limit = [name if name in known else name.replace("-", "_") for name in options.limit]
    for name in limit:
        if name not in known:
            raise WrongUsage(
                Text(f"the cloud has no host, service or group {name}", f"该云没有主机、服务或主机组 {name}"),
                code="limit-target-unknown",
                where="--limit",
                fix=Text(
                    "list the valid names with `govcloud inventory PATH --list`",
                    "用 `govcloud inventory PATH --list` 查看",
                ),
            )
    wanted = {host for name in limit for host in known[name]}
    return tuple(
        host.name
        for host in loaded.registry.hosts
        if (not options.limit or host.name in wanted) and (not options.sites or host.site in options.sites)
        if host.name not in options.skip
    )


def _limit_targets(loaded: LoadedInventory) -> Mapping[str, Sequence[str]]:
    """Map each name that `--limit` accepts (group, site, service or host) to its hosts."""
    hosts = loaded.registry.hosts
    services = {h.service: [o.name for o in loaded.registry.of_service(h.service)] for h in hosts}
    sites = {site: [host.name for host in hosts if host.site == site] for site in loaded.cloud.sites}
    return {**loaded.inventory.groups, **sites, **services, **{host.name: [host.name] for host in hosts}}


def _host_digests(loaded: LoadedInventory, credentials: CloudSecrets, plays: Sequence[Play]) -> dict[str, str]:
    groups = groups_by_host(loaded.inventory.groups)
    bundle = _bundle_digest(loaded)
    secrets: dict[str, str] = {}  # by managed application; an operator can change them without changing the topology
    for by_application in build_secret_variables(loaded.cloud, credentials.passwords).values():
        for name, value in by_application.items():
            secrets[name] = secrets.get(name, "") + json.dumps(value, sort_keys=True)
    return {
        host: host_digest(
            variables,
            [play for play in plays if play.targets(groups[host])],
            credentials.hosts[host].certificate + secrets.get(loaded.registry.by_name[host].service, ""),
            bundle,
        )
        for host, variables in loaded.inventory.variables.items()
    }


def _bundle_digest(loaded: LoadedInventory) -> str:
    """Return a hash of the offline package bundle that the repositories serve, or "" if there is no bundle."""
    variables = loaded.inventory.variables.values()
    found = (Path(str(each[BUNDLE_VARIABLE])) for each in variables if BUNDLE_VARIABLE in each)
    # A refreshed bundle keeps its folder name, so hash its checksum file.
    return next(
        (file_sha256(path / CHECKSUM_FILE) if (path / CHECKSUM_FILE).exists() else path.name for path in found), ""
    )


def _is_configured(entry: HostConfigRecord, loaded: LoadedInventory) -> bool:
    return entry.standing is HostConfigStatus.DONE and entry.server == loaded.deployed.servers[entry.host]


def _list_changed_plays(
    plays: list[Play], entry: HostConfigRecord, digest: str, variables: Mapping[str, Any], options: ConfigureOptions
) -> list[Play]:
    """Return those of a configured host's plays whose inputs have changed."""
    parts = changed_parts(entry, digest)
    if "secrets" in parts:
        return plays
    # If no play uses the settings that have changed, all plays run, which is always safe.
    changed = [play for play in plays if not has_run_play(entry, play, variables)] or plays
    changed = changed if "settings" in parts else []
    if any(play.name == DISK_PLAY for play in changed):  # a new volume is empty, and its services have been stopped
        return plays
    # Any play may install packages, and the index on the host lists files that the new bundle may no longer have.
    needs_bundle = "bundle" in parts and bool(changed or BUNDLE_VARIABLE in variables or entry.host in options.to_patch)
    return [play for play in plays if play in changed or (needs_bundle and BUNDLE_VARIABLE in play.words)]


def _not_built_error(host: str) -> GovcloudError:
    return OutsideFailed(
        Text("this host's server has not been created yet", "该主机的服务器尚未创建"),
        code="server-not-built",
        where=host,
        fix=Text(
            "deploy the host's site first: `govcloud deploy PATH`", "请先部署其所在数据中心：`govcloud deploy PATH`"
        ),
    )
