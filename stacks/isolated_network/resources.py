"""Finds and removes the OpenStack resources of test failovers by their owner labels, without any local state."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from typing import Any, Literal

from govcloud.errors import GovcloudError, OutsideFailed, SiteUnreachable
from govcloud.polling import poll
from govcloud.text import Text, make_printable
from stacks.isolated_network.api import CINDER, KEYSTONE, NEUTRON, NOVA, SiteApi, list_collection
from stacks.isolated_network.spec import MARK_KEY, MARK_PREFIX

POLL_INTERVAL_S = 1.0
STALL_TIMEOUT_S = 180.0
"""The seconds without any resource being deleted after which the removal of a test failover is abandoned."""
MAX_FAILED_ROUNDS = 3
MAX_LISTED_RESOURCES = 6
ROUTER_INTERFACES = frozenset(
    {"network:router_interface", "network:router_interface_distributed", "network:ha_router_replicated_interface"}
)
"""The owners of the ports that connect subnets to a router. Neutron itself adds and deletes its other ports."""
REMOVAL_ORDER = {
    "server": (NOVA, "servers"),
    "floating IP": (NEUTRON, "floatingips"),
    "port": (NEUTRON, "ports"),
    "router": (NEUTRON, "routers"),
    "volume": (CINDER, "volumes"),
    "security group": (NEUTRON, "security-groups"),
    "subnet": (NEUTRON, "subnets"),
    "network": (NEUTRON, "networks"),
}
"""The API service and collection of each kind of resource, in deletion order: dependent resources come first."""


@dataclass(frozen=True)
class IsolatedResource:
    """An OpenStack resource of the test failover `run`. `mark_details` are the remaining words of its owner label."""

    kind: str
    id: str
    name: str
    run: str
    mark_details: tuple[str, ...] = ()
    is_busy: bool = False
    """Whether OpenStack is still creating, detaching or deleting the resource."""


@dataclass(frozen=True)
class NetworkLease:
    """The expiry time and the operator of a test failover's resources, stored in the test network's description.

    While the test runs, the controller keeps extending the lease by a few minutes. If the test environment is kept
    afterwards, the lease lasts until the test's deadline.
    """

    state: Literal["running", "kept"]
    until: datetime
    operator: str

    def format(self, mark: str) -> str:
        return f"{mark} {self.state} {self.until.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ} {self.operator[:64]}"


def parse_lease(words: Sequence[str]) -> NetworkLease | None:
    """Parse the lease (expiry time) from the words after a test network's owner label; None if they are malformed."""
    try:
        state, until, *operator = words
        end = datetime.strptime(until, "%Y-%m-%dT%H:%M:%S%z")
    except ValueError:
        return None
    return NetworkLease("kept" if state == "kept" else "running", end, make_printable(" ".join(operator)))


def is_overdue_test_network(description: str, cloud: str) -> bool:
    """Return whether a network belongs to a test failover of this cloud that should have been removed.

    Only one network of a test has the lease, and it stands for the others.
    """
    words = description.split()
    lease = parse_lease(words[3:])
    return words[:2] == [MARK_PREFIX, cloud] and len(words) > 3 and (lease is None or lease.until <= datetime.now(UTC))


def find_lease(resources: Sequence[IsolatedResource], run: str) -> NetworkLease | None:
    """Return the lease (expiry time) of a test failover, or None if its network is gone or has no valid lease."""
    networks = (resource for resource in resources if (resource.kind, resource.run) == ("network", run))
    return next(filter(None, (parse_lease(network.mark_details) for network in networks)), None)


def list_isolated_resources(api: SiteApi, cloud: str, kinds: Sequence[str] = ()) -> list[IsolatedResource]:
    """Return the resources of all test failovers of a cloud, in the order of their removal.

    Resources in the departments' projects are ignored, because their members could forge the owner label.
    """
    projects = list_collection(api, KEYSTONE, "/projects", "projects", {"tags": f"govcloud,{cloud}"})
    foreign = {project["id"] for project in projects} - {api.project_id}
    resources = []
    for kind in kinds or REMOVAL_ORDER:
        for row, mark, project, is_busy in _list_kind(api, kind):
            words = str(mark or "").split()
            if words[:2] == [MARK_PREFIX, cloud] and len(words) > 2 and project not in foreign:
                name, run = make_printable(row.get("name") or row["id"]), make_printable(words[2])
                resources.append(IsolatedResource(kind, row["id"], name, run, tuple(words[3:]), is_busy))
    return resources


def _list_kind(api: SiteApi, kind: str) -> Iterator[tuple[Any, str | None, str, bool]]:
    """Yield the objects of one resource kind, each with its owner label, its project id and whether it is busy."""
    service, collection = REMOVAL_ORDER[kind]
    if service == NOVA:
        for row in list_collection(api, NOVA, "/servers/detail", "servers", {"all_tenants": 1, "name": "^test-"}):
            is_busy = row.get("OS-EXT-STS:task_state") == "deleting"
            yield row, (row.get("metadata") or {}).get(MARK_KEY), row["tenant_id"], is_busy
    elif service == NEUTRON:
        query = {"fields": ["id", "name", "description", "project_id"]}
        for row in list_collection(api, NEUTRON, f"/{collection}", collection.replace("-", "_"), query):
            yield row, row.get("description"), row.get("project_id", ""), False
    elif api.has_volumes():
        for row in list_collection(api, CINDER, "/volumes/detail", "volumes", {"all_tenants": 1}):
            is_busy = row["status"] in {"creating", "detaching", "deleting"}
            yield row, row.get("description"), row.get("os-vol-tenant-attr:tenant_id", ""), is_busy


def remove_isolated_resources(api: SiteApi, cloud: str, run: str, note: Callable[[Text], None]) -> int:
    """Delete all resources of one test failover, verify that none is left, and return how many there were.

    If one resource cannot be deleted, the others are still deleted, so that as few copies of data as possible remain.
    Raises OutsideFailed if any remain, and another GovcloudError if they cannot be listed.
    """

    def list_remaining(*kinds: str) -> list[IsolatedResource]:
        return [resource for resource in list_isolated_resources(api, cloud, kinds) if resource.run == run]

    found, failures = list_remaining(), []
    for kind in dict.fromkeys(resource.kind for resource in found):
        note(Text(f"removing the test's {kind}s", f"正在删除测试资源：{kind}"))
        if failure := _remove_kind(api, partial(list_remaining, kind)):
            failures.append(failure)
    if remaining := list_remaining():
        raise _build_incomplete_error(api.site, run, remaining, failures)
    return len(found)


def _remove_kind(api: SiteApi, list_remaining: Callable[[], list[IsolatedResource]]) -> GovcloudError | None:
    """Delete resources of one kind and wait until they are gone. Return the last error if some are not."""
    failure, failed_rounds, count = None, 0, None
    while count != 0:
        for _ in poll(STALL_TIMEOUT_S, POLL_INTERVAL_S):
            remaining = list_remaining()
            errors = [error for one in remaining if not one.is_busy and (error := _delete_resource(api, one))]
            failure, failed_rounds = (errors[0], failed_rounds + 1) if errors else (failure, 0)
            if failed_rounds >= MAX_FAILED_ROUNDS:
                return failure
            if count is None or len(remaining) < count:
                count = len(remaining)
                break
        else:
            what = Text("OpenStack did not finish the deletion", "OpenStack 未完成删除")
            return failure or SiteUnreachable(what, code="site-api-timeout")
    return None


def _delete_resource(api: SiteApi, resource: IsolatedResource) -> GovcloudError | None:
    service, collection = REMOVAL_ORDER[resource.kind]
    try:
        if resource.kind == "router":
            for port in list_collection(api, NEUTRON, "/ports", "ports", {"device_id": resource.id}):
                if port["device_owner"] in ROUTER_INTERFACES:
                    api.send(NEUTRON, "PUT", f"/routers/{resource.id}/remove_router_interface", {"port_id": port["id"]})
        api.send(service, "DELETE", f"/{collection}/{resource.id}")
    except GovcloudError as error:
        return error
    return None


def _build_incomplete_error(
    site: str, run: str, remaining: Sequence[IsolatedResource], failures: Sequence[GovcloudError]
) -> OutsideFailed:
    listed = ", ".join(f"{resource.kind} {resource.name}" for resource in remaining[:MAX_LISTED_RESOURCES])
    cause = (
        failures[0].what
        if failures
        else Text("they were created while the removal was running", "这些资源在清除期间出现")
    )
    return OutsideFailed(
        Text(
            f"{len(remaining)} resource(s) of {run} were not removed ({listed}): {cause.en}",
            f"{run} 有 {len(remaining)} 个资源未能删除（{listed}）：{cause.zh}",
        ),
        code="test-failover-removal-incomplete",
        where=site,
        fix=Text(
            "fix the cause, then run `govcloud drill remove-test-failover PATH`",
            "请排除原因后执行 `govcloud drill remove-test-failover PATH`",
        ),
    )
