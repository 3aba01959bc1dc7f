"""Checks that the project has enough free quota for a test failover, before any resource is created."""

from collections.abc import Iterator, Mapping

from govcloud.errors import GateRefused
from govcloud.text import Text
from stacks.isolated_network.api import CINDER, NEUTRON, NOVA, SiteApi
from stacks.isolated_network.spec import IsolatedNetworkSpec

MIB_PER_GIB = 1024
DEFAULT_EGRESS_RULES = 2
"""The number of default rules in a new Neutron security group. They use quota until they are deleted."""


def count_needed_quota(spec: IsolatedNetworkSpec) -> dict[str, int]:
    """Return how much of each quota a test failover needs, keyed by the option name in `openstack quota set`."""
    servers = spec.servers
    volumes = [size for server in servers for size in (server.root_volume_gb, server.volume_gb) if size]
    rules = sum(len(server.traffic) for server in servers) + len(spec.outer_traffic)
    return {
        "instances": len(servers),
        "cores": sum(server.vcpus for server in servers),
        "ram": sum(server.ram_gb for server in servers) * MIB_PER_GIB,
        "networks": 1,
        "subnets": 1,
        "ports": len(servers) + 1,
        "secgroups": len(servers) + 1,
        "secgroup-rules": rules + DEFAULT_EGRESS_RULES,
        "floating-ips": int(bool(spec.access_port.router_id)),
        "volumes": len(volumes),
        "gigabytes": sum(volumes),
    }


def require_quota(api: SiteApi, spec: IsolatedNetworkSpec) -> None:
    require_free_quota(api, count_needed_quota(spec))


def require_free_quota(api: SiteApi, needed: Mapping[str, int]) -> None:
    """Raise GateRefused, naming each limit that is too low, if the project lacks the quota for a test failover."""
    short = {
        name: (needed[name], max(0, limit - used), used + needed[name])
        for name, limit, used in read_quota(api, with_volumes=bool(needed["volumes"]))
        if needed.get(name) and 0 <= limit < used + needed[name]
    }
    if not short:
        return
    en = ", ".join(f"{name} (needs {need}, {free} free)" for name, (need, free, _) in short.items())
    zh = "、".join(f"{name}（需要 {need}，剩余 {free}）" for name, (need, free, _) in short.items())
    options = " ".join(f"--{name} {limit}" for name, (_, _, limit) in short.items())
    command = f"openstack quota set {options} {api.project_id}"
    raise GateRefused(
        Text(f"the quota is too low for the test, so nothing was created: {en}", f"配额不足，未创建任何资源：{zh}"),
        code="test-failover-quota-short",
        where=api.site,
        fix=Text(f"test fewer applications, or run: {command}", f"请减少测试的应用，或执行：{command}"),
    )


def read_quota(api: SiteApi, *, with_volumes: bool) -> Iterator[tuple[str, int, int]]:
    """Yield the name, the limit and the usage of each quota. A negative limit means no limit."""
    nova = api.send(NOVA, "GET", "/limits")["limits"]["absolute"]
    yield "instances", nova["maxTotalInstances"], nova["totalInstancesUsed"]
    yield "cores", nova["maxTotalCores"], nova["totalCoresUsed"]
    yield "ram", nova["maxTotalRAMSize"], nova["totalRAMUsed"]
    neutron = api.send(NEUTRON, "GET", f"/quotas/{api.project_id}/details")["quota"]
    for name, key in (
        ("networks", "network"),
        ("subnets", "subnet"),
        ("ports", "port"),
        ("routers", "router"),
        ("secgroups", "security_group"),
        ("secgroup-rules", "security_group_rule"),
        ("floating-ips", "floatingip"),
    ):
        if key in neutron:
            yield name, neutron[key]["limit"], neutron[key]["used"] + neutron[key]["reserved"]
    if with_volumes:
        cinder = api.send(CINDER, "GET", "/limits")["limits"]["absolute"]
        yield "volumes", cinder["maxTotalVolumes"], cinder["totalVolumesUsed"]
        yield "snapshots", cinder["maxTotalSnapshots"], cinder["totalSnapshotsUsed"]
        yield "gigabytes", cinder["maxTotalVolumeGigabytes"], cinder["totalGigabytesUsed"]
