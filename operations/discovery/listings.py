"""Lists the resources of all projects at a site. It has only a login and an OpenStackReader, which sends only GETs."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from threading import Semaphore
from typing import Any

from govcloud.errors import GovcloudError, OutcomeUnknown
from govcloud.parallel import BackgroundCalls, describe_exception
from govcloud.text import Text, make_printable
from health.preflight.apis import OpenStackReader
from health.preflight.checks.login import ADMIN
from health.preflight.queries import parse_cinder_pool, read_free_capacity
from health.preflight.survey import MAX_CONCURRENT_CALLS
from stacks.names import PROJECT as MARK
from stacks.names import is_uuid
from stacks.paging import Query, list_all_pages
from stacks.recovery_points.description import REPLACED_BY
from stacks.rollout.owners import parse_owner
from stacks.sites import call_catching_errors, connect
from topology.derived import estate as e
from topology.language.decoding import INVISIBLE_CHARACTERS

Records = Iterator[tuple[str, Any]]
_ALL = {"all_tenants": "1"}
_DOWN_CELL_VERSION = "2.69"
"""The first Nova microversion that shows the servers of an unreachable cell, instead of omitting them."""
_NOT_ADMIN = Text(
    "the account lacks the role admin, so it sees only its own project", "该账户没有 admin 角色，只能看到自己的项目"
)


@dataclass
class SiteListings:
    """The records of each listing by ID, and why a listing is incomplete. `free` is the spare capacity, if read."""

    records: dict[str, dict[str, Any]] = field(default_factory=lambda: {name: {} for name in e.LISTINGS})
    unknown: dict[str, Text] = field(default_factory=dict)
    free: dict[str, float] = field(default_factory=dict)


def list_site(site: str, entry: str, timeout_s: float, *, with_capacity: bool) -> SiteListings:
    """Log in and read each listing once, whatever the number of projects. Raises GovcloudError if the login fails."""
    connection = connect(entry, timeout_s)
    access = call_catching_errors(site, lambda: connection.session.auth.get_access(connection.session))
    if isinstance(access, GovcloudError):
        raise access
    lister, found = _SiteLister(OpenStackReader(connection), access.project_id), SiteListings()
    targets = found.records | ({"capacity": found.free} if with_capacity else {})
    slots = Semaphore(MAX_CONCURRENT_CALLS)

    def fill(name: str) -> None:
        with slots:
            targets[name].update(getattr(lister, f"list_{name}")())  # the records before an error are kept

    calls = {name: partial(call_catching_errors, site, partial(fill, name)) for name in targets}
    results = BackgroundCalls(calls).collect(None)
    for name in e.LISTINGS:
        if isinstance(error := results[name], Exception):
            found.unknown[name] = describe_exception(error)
        elif ADMIN not in {role.lower() for role in access.role_names}:  # Neutron and Cinder filter without an error
            found.unknown[name] = _NOT_ADMIN
    return found


def _clean(name: str | None) -> str:
    """Return a name from OpenStack as text that a title may hold."""
    return INVISIBLE_CHARACTERS.sub(" ", make_printable(name or "", 200)).strip()


def _incomplete_error(en: str, zh: str) -> OutcomeUnknown:
    return OutcomeUnknown(Text(en, zh), code="site-listing-incomplete")


@dataclass(frozen=True)
class _SiteLister:
    """One method for each listing. Each copies named fields only, so a tenant's metadata is never stored."""

    apis: OpenStackReader
    own_project: str

    def list_projects(self) -> Records:
        pages: list[Any] = []

        def get_page(query: Query) -> Any:
            pages.append(self.apis.get("identity", "/projects", query))
            return pages[-1]

        for raw in list_all_pages(get_page, "projects"):
            managed = MARK in raw["tags"] or bool(parse_owner(raw.get("description") or ""))
            yield raw["id"], e.FoundProject(name=_clean(raw["name"]), managed=managed)
        if pages[-1].get("truncated"):
            raise _incomplete_error(
                "Keystone truncated the list at its list_limit", "Keystone 按 list_limit 截断了列表"
            )

    def list_networks(self) -> Records:
        for raw in self._list_neutron("networks", "name"):
            yield raw["id"], e.FoundNetwork(name=_clean(raw["name"]), project=raw["tenant_id"])

    def list_subnets(self) -> Records:
        for raw in self._list_neutron("subnets", "network_id", "cidr", ip_version="4"):
            yield raw["id"], e.FoundSubnet(project=raw["tenant_id"], network=raw["network_id"], cidr=raw["cidr"])

    def list_ports(self) -> Records:
        for raw in self._list_neutron("ports", "network_id", "device_id", "fixed_ips"):
            addresses = tuple(sorted(one["ip_address"] for one in raw["fixed_ips"]))
            yield raw["id"], e.FoundPort(server=raw["device_id"], network=raw["network_id"], addresses=addresses)

    def list_flavors(self) -> Records:
        for raw in self.apis.list_all("compute", "/flavors/detail", "flavors", {"is_public": "None"}):
            disks = {"disk_gb": raw["disk"], "ephemeral_gb": raw.get("OS-FLV-EXT-DATA:ephemeral") or 0}
            yield raw["id"], e.FoundFlavor(vcpus=raw["vcpus"], ram_mb=raw["ram"], **disks)

    def list_servers(self) -> Records:
        # Without a microversion, Nova does not send user data, which can hold passwords.
        for raw in self.apis.list_all("compute", "/servers/detail", "servers", _ALL):
            if not self._is_own(raw["tenant_id"], raw):
                successor = raw["metadata"].get(REPLACED_BY, "")
                server = e.FoundServer(
                    name=_clean(raw["name"]),
                    project=raw["tenant_id"],
                    status=raw["status"],
                    flavor=raw["flavor"]["id"],
                    host=_clean(raw.get("OS-EXT-SRV-ATTR:host") or raw.get("hostId")),
                    local_root=bool(raw["image"]),
                    volumes=tuple(sorted(one["id"] for one in raw["os-extended-volumes:volumes_attached"])),
                    replaced_by=successor if is_uuid(successor) else "",
                )
                yield raw["id"], server
        if any(one.get("status") for one in self.apis.get("compute", "/servers", _ALL, _DOWN_CELL_VERSION)["servers"]):
            raise _incomplete_error("a cell of Nova does not respond", "Nova 的某个 cell 没有响应")

    def list_groups(self) -> Records:
        def get_page(query: Query) -> Any:  # Nova limits this listing too, but gives no link to the next page
            page = self.apis.get("compute", "/os-server-groups", query)
            offset = int(query["offset"][0]) + len(page["server_groups"])
            return page | {"next": f"?offset={offset}"} if page["server_groups"] else page

        for raw in list_all_pages(get_page, "server_groups", {"all_projects": "True", "offset": ["0"]}):
            yield raw["id"], e.FoundGroup(name=_clean(raw["name"]), members=tuple(sorted(raw["members"])))

    def list_volumes(self) -> Records:
        for raw in self.apis.list_all("block-storage", "/volumes/detail", "volumes", _ALL):
            project = raw.get("os-vol-tenant-attr:tenant_id") or ""
            if not self._is_own(project, raw):
                flags = {
                    "encrypted": raw["encrypted"],
                    "shared": len({one["server_id"] for one in raw["attachments"]}) > 1,
                }
                yield raw["id"], e.FoundVolume(name=_clean(raw["name"]), project=project, size_gb=raw["size"], **flags)

    def list_backups(self) -> Records:
        newest: dict[str, datetime] = {}
        for raw in self.apis.list_all("block-storage", "/backups/detail", "backups", _ALL):
            if raw["status"] == "available":
                at = datetime.fromisoformat(raw.get("data_timestamp") or raw["created_at"]).replace(tzinfo=UTC)
                newest[raw["volume_id"]] = max(at, newest.get(raw["volume_id"], at))
        yield from newest.items()

    def list_capacity(self) -> Records:
        hosts = read_free_capacity(self.apis)
        yield "vcpus", sum(host.vcpus for host in hosts)
        yield "ram_gb", sum(host.ram_mb for host in hosts) / 1024
        listed = self.apis.get("block-storage", "/scheduler-stats/get_pools", {"detail": "true"})["pools"]
        pools = [parse_cinder_pool(one["name"], one["capabilities"]) for one in listed]
        yield "disk_gb", sum((one.free_gb or 0) if one.physical_gb is None else one.physical_gb for one in pools)

    def _list_neutron(self, key: str, *fields: str, **filters: str) -> Iterator[Any]:
        query = {"fields": ["id", "tenant_id", "description", *fields], **filters}
        listed = self.apis.list_all("network", f"/{key}", key, query)
        return (raw for raw in listed if not self._is_own(raw["tenant_id"], raw))

    def _is_own(self, project: str, raw: Mapping[str, Any]) -> bool:
        """Return whether govcloud made a resource in the account's own project, such as a mover or a test's network."""
        labels = (raw.get("name") or "", raw.get("description") or "", *(raw.get("metadata") or ()))
        return project == self.own_project and any(label.startswith(MARK) for label in labels)
