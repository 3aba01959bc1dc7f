"""Reads the servers, volumes and floating IPs in the departments' projects from one site's OpenStack."""

import time
from collections.abc import Mapping
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import Any, Literal

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from operations.usage.readings import MIB_PER_GIB, CaveatKind, MeteredResource, ServerEvent, UsageReading, name_server
from stacks.names import parse_department
from stacks.paging import Query, list_all_pages
from stacks.rollout.claims import find_domain_id
from stacks.rollout.owners import parse_owner, read_mark
from stacks.sites import Connection, connect, list_objects, response_json
from topology.model import Cloud

NOVA_VERSION = "2.58"
"""The first version whose action log has the time at which an action ended."""
MIN_TIMEOUT_S = 60
MAX_SKEW_S = 60
OVERLAP_S = 2 * MAX_SKEW_S
"""How long before the previous reading Nova's records are read again, because its clock may differ from ours."""
_EVENT_KINDS: dict[str, Literal["start", "stop", "resize"]] = {
    **dict.fromkeys(("create", "start", "reboot", "resume", "unshelve", "restore", "rescue"), "start"),
    **dict.fromkeys(("stop", "suspend", "shelve", "delete"), "stop"),
    **dict.fromkeys(("resize", "revertResize"), "resize"),
}
_RUNNING_STATES = frozenset({"active", "paused", "rescued"})
_POWER_UNKNOWN, _POWER_RUNNING, _POWER_PAUSED = 0, 1, 3
_UNUSABLE_VOLUME_STATES = frozenset({"creating", "error", "deleting", "error_deleting"})


class SiteUsageReader:
    """Reads the departments' billable resources from one site's OpenStack APIs. Raises openstacksdk's exceptions."""

    def __init__(self, cloud: Cloud, site: str) -> None:
        self._site = site
        self._connection = connect(cloud.sites[site].openstack, max(cloud.sites[site].limits.api, MIN_TIMEOUT_S))
        self._departments, self._without_project = map_projects(self._connection, cloud, site)
        self._check_clock()

    def _check_clock(self) -> None:
        started = time.time()
        if date := self._connection.identity.get("/").headers.get("Date"):
            clock = parsedate_to_datetime(date).timestamp()
            require_same_time(max(started - clock, clock - time.time(), 0))

    def read_servers(self, previous: UsageReading | None) -> UsageReading:
        """Return the servers that exist or were deleted since the previous reading, with their actions since then."""
        at, known = int(time.time()), previous.resources if previous else {}
        since = {
            "changes-since": datetime.fromtimestamp((previous.at if previous else at) - OVERLAP_S, UTC).isoformat()
        }
        existing, changed = self._list_servers({}), self._list_servers(since)
        servers = {}
        caveats: list[tuple[CaveatKind, str]] = [("unmeasured", f"{self._site}/{one}") for one in self._without_project]
        for key, row in (existing | changed).items():
            # The project of a removed department is deleted together with its servers.
            if department := known[key].department if key in known else self._departments.get(row["tenant_id"]):
                servers[key] = self._parse_server(row, department)
                if is_server_running(row) is None:
                    caveats.append(("server-history", name_server(servers[key])))
        for key in known.keys() - servers.keys():
            if known[key].is_running:
                # Nova omits the servers of an unreachable cell from listings. This request fails for such a server.
                self._list_events(key, since)
        events = {
            key: correct_events(self._list_events(key, since), row, servers[key])
            for key, row in changed.items()
            if previous and key in servers
        }
        return UsageReading(at, servers, events, caveats)

    def _get_from_nova(self, path: str, query: Query | None = None) -> Any:
        return self._connection.compute.get(path, params=query, microversion=NOVA_VERSION)

    def _list_servers(self, query: Query) -> dict[str, Any]:
        def get_page(page: Query) -> Any:
            return response_json("compute", self._get_from_nova("/servers/detail", page))

        return {row["id"]: row for row in list_all_pages(get_page, "servers", {"all_tenants": 1, **query})}

    def _parse_server(self, row: Mapping[str, Any], department: str) -> MeteredResource:
        addresses = {
            one["OS-EXT-IPS:type"]: one["addr"]
            for network in row["addresses"].values()
            for one in network
            if one["version"] == 4
        }
        return MeteredResource(
            row["name"],
            department,
            self._site,
            {"vcpu_hour": row["flavor"]["vcpus"], "ram_gb_hour": row["flavor"]["ram"]},
            _parse_time(row["created"]),
            bool(is_server_running(row)),
            addresses.get("fixed", ""),
            addresses.get("floating", ""),
        )

    def _list_events(self, server: str, query: Query) -> list[ServerEvent]:
        """Return a server's actions that did not fail, oldest first; none if Nova has archived the server."""

        def get_page(page: Query) -> Any:
            response = self._get_from_nova(f"/servers/{server}/os-instance-actions", page)
            body = {"instanceActions": []} if response.status_code == 404 else response_json("compute", response)
            return {"actions": body["instanceActions"], "actions_links": body.get("links")}

        return [
            ServerEvent(_parse_time(row["updated_at"] or row["start_time"]), _EVENT_KINDS[row["action"]])
            for row in reversed(list(list_all_pages(get_page, "actions", query)))
            if row["action"] in _EVENT_KINDS and not row["message"]
        ]

    def read_volumes(self, previous: UsageReading | None) -> UsageReading:
        at, volumes = int(time.time()), {}

        def get_page(page: Query) -> Any:
            return response_json("block_storage", self._connection.block_storage.get("/volumes/detail", params=page))

        has_cinder = (previous and previous.resources) or self._connection.endpoint_for("block-storage")
        for row in list_all_pages(get_page, "volumes", {"all_tenants": 1}) if has_cinder else ():
            department = self._departments.get(row["os-vol-tenant-attr:tenant_id"])
            if department and row["status"] not in _UNUSABLE_VOLUME_STATES:
                size, created = {"volume_gb_month": row["size"] * MIB_PER_GIB}, _parse_time(row["created_at"])
                volumes[row["id"]] = MeteredResource(row["name"] or "", department, self._site, size, created)
        return UsageReading(at, volumes)

    def read_addresses(self, _previous: UsageReading | None) -> UsageReading:
        """Return the floating IPs in the departments' projects."""
        at, addresses = int(time.time()), {}
        for row in list_objects(self._connection, "network", "floatingips", {}):
            if department := self._departments.get(row["project_id"]):
                name, created = row["floating_ip_address"], _parse_time(row["created_at"])
                addresses[row["id"]] = MeteredResource(name, department, self._site, {"address_month": 1}, created)
        return UsageReading(at, addresses)

    def read_cpu_seconds(self, server: str) -> float | None:
        """Return the CPU time that the hypervisor has counted for a running server, or None if it counts none."""
        details = response_json("compute", self._get_from_nova(f"/servers/{server}/diagnostics"))
        times = [cpu["time"] for cpu in details["cpu_details"]]
        return sum(times) / 1e9 if times and None not in times else None


def is_server_running(row: Mapping[str, Any]) -> bool | None:
    """Return whether the guest of a server in Nova's listing runs, or None if Nova does not know."""
    state, power = row["OS-EXT-STS:vm_state"], row["OS-EXT-STS:power_state"]
    if row["status"] == "DELETED":
        return False
    if state == "error" and power == _POWER_UNKNOWN and row["OS-SRV-USG:launched_at"]:
        return None
    # A failed migration or reboot puts a server into ERROR, although its guest may keep running.
    return state in _RUNNING_STATES or (state in {"resized", "error"} and power in {_POWER_RUNNING, _POWER_PAUSED})


def correct_events(events: list[ServerEvent], row: Mapping[str, Any], server: MeteredResource) -> list[ServerEvent]:
    """Reconcile a server's action log with its entry `row` in Nova's listing. Return the events that took effect."""
    if not row["OS-SRV-USG:launched_at"]:
        return []
    if row["status"] == "DELETED" and (ended := row["OS-SRV-USG:terminated_at"]):
        return [*events, ServerEvent(_parse_time(ended), "stop")]
    if row["OS-EXT-STS:task_state"] and events and events[-1].kind == ("stop" if server.is_running else "start"):
        return events[:-1]  # The action is still in progress, and the next reading finds it again.
    return events


def require_same_time(skew_s: float) -> None:
    """Raise OutsideFailed if another clock differs too much from ours, because a wrong clock would bill wrong hours."""
    if abs(skew_s) > MAX_SKEW_S:
        what = Text(
            f"its clock and this machine's differ by {abs(skew_s):.0f} s; synchronise both with a time server",
            f"其时钟与本机相差 {abs(skew_s):.0f} 秒；请将两者与时间服务器同步",
        )
        raise OutsideFailed(what, code="usage-clock-wrong")


def _parse_time(text: str) -> int:
    parsed = datetime.fromisoformat(text)
    return int(parsed.replace(tzinfo=parsed.tzinfo or UTC).timestamp())


def map_projects(connection: Connection, cloud: Cloud, site: str) -> tuple[dict[str, str], list[str]]:
    """Return the department of each project ID, and the declared departments for which no project was found."""
    tagged = list_objects(connection, "identity", "projects", {"tags": f"govcloud,{cloud.name}"})
    departments = {project["id"]: _read_marked_department(project, cloud) or project["name"] for project in tagged}
    declared = {name for name in cloud.departments if site in cloud.sites_of(name)}
    if missing := declared - set(departments.values()):
        # Keystone truncates long lists and has no pagination, and someone may have removed a project's tags.
        domain = find_domain_id(connection, cloud.sites[site].domain)
        for name in sorted(missing):
            for project in list_objects(connection, "identity", "projects", {"domain_id": domain, "name": name}):
                if _read_marked_department(project, cloud) or {"govcloud", cloud.name} <= set(project["tags"]):
                    departments[project["id"]] = name
    return departments, sorted(declared - set(departments.values()))


def _read_marked_department(project: Mapping[str, Any], cloud: Cloud) -> str | None:
    """Return the department that a project's ownership mark names. Renaming the project does not change the mark."""
    stack = parse_owner(read_mark(project))
    return parse_department(stack) if stack.startswith(f"{cloud.name}.") else None
