"""An OpenStack site in memory, with the dependencies between resources that matter for a test failover."""

from collections import defaultdict
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from ipaddress import IPv4Network
from itertools import count
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from stacks.isolated_network.build import BuiltNetwork, NetworkBuilder, create_network
from stacks.isolated_network.resources import NetworkLease
from stacks.isolated_network.spec import AccessPortSpec, AllowedTraffic, IsolatedNetworkSpec, IsolatedServerSpec

CLOUD, PROJECT, DEPARTMENT_PROJECT = "town", "admin-project", "health-project"
LIMITS = ("Instances", "Cores", "RAMSize", "Volumes", "Snapshots", "VolumeGigabytes")
USAGES = ("Instances", "Cores", "RAM", "Volumes", "Snapshots", "Gigabytes")
NEUTRON_QUOTAS = ("network", "subnet", "port", "security_group", "security_group_rule", "floatingip")


def refuse(reason: str) -> OutsideFailed:
    return OutsideFailed(Text(reason, reason), code="site-query-rejected")


class FakeSite:
    """Implements SiteApi. `before(method, path)` runs first in every request, and may raise."""

    site, project_id = "away", PROJECT

    def __init__(self) -> None:
        self.rows: dict[str, dict[str, Any]] = defaultdict(dict)
        self.rows["projects"][DEPARTMENT_PROJECT] = {"id": DEPARTMENT_PROJECT}
        self.rows["routers"]["router"] = {"id": "router", "external_gateway_info": {"network_id": "edge"}}
        self.limits = {f"maxTotal{name}": -1 for name in LIMITS} | {f"total{name}Used": 0 for name in USAGES}
        self.quota = {name: {"limit": -1, "used": 0, "reserved": 0} for name in NEUTRON_QUOTAS}
        self.before: Callable[[str, str], None] = lambda _method, _path: None
        self.server_status, self._ids = "ACTIVE", count()

    def count(self) -> int:
        return sum(len(rows) for name, rows in self.rows.items() if name not in {"projects", "routers"})

    def has_volumes(self) -> bool:
        return True

    def send(
        self, service: str, method: str, path: str, body: Any = None, query: Any = None, *, version: str = ""
    ) -> Any:
        self.before(method, path)
        name, _, key = path.strip("/").replace("-", "_", 2 * path.startswith("/security-group-")).partition("/")
        name = name.replace("-", "_")
        if name in {"limits", "quotas"}:
            return {"limits": {"absolute": self.limits}, "quota": self.quota}
        if method == "POST":
            assert version >= "2.67" or "volume_type" not in str(body.get("server")), "Nova refuses the volume type"
            made = [self.add(name, **fields) for fields in body.get(name) or [body[name[:-1]]]]
            return {name[:-1]: made[0]}
        if method == "PUT":
            return self.rows[name][key].update(body[name[:-1]])
        if method == "DELETE":
            return self._delete(name, key)
        if key not in {"", "detail"}:
            return {name[:-1]: self.rows[name][key]}
        filters = {one: value for one, value in (query or {}).items() if one.endswith("_id")}
        rows = list(self.rows[name].values())
        return {name: [row for row in rows if all(_matches(row.get(one), value) for one, value in filters.items())]}

    def add(self, collection: str, **fields: Any) -> dict[str, Any]:
        row = {"id": f"id{next(self._ids)}", "project_id": PROJECT, "tenant_id": PROJECT, **fields}
        if collection == "security_groups":
            default = {"security_group_id": row["id"], "direction": "egress", "remote_ip_prefix": None}
            row["security_group_rules"] = [self.add("security_group_rules", **default) for _ in range(2)]
        for port in row["networks"] if collection == "servers" else ():
            self.rows["ports"][port["port"]]["device_id"] = row["id"]
        defaults: dict[str, dict[str, Any]] = {
            "servers": {"status": self.server_status},
            "volumes": {"status": "available"},
            "subnets": {"host_routes": []},
            "floatingips": {"floating_ip_address": "203.0.113.9"},
            "ports": {"device_id": "", "allowed_address_pairs": [], "fixed_ips": [{"ip_address": "10.0.0.99"}]},
        }
        self.rows[collection][row["id"]] = row = defaults.get(collection, {}) | row
        return row

    def _delete(self, name: str, key: str) -> None:
        ports, servers = self.rows["ports"].values(), self.rows["servers"].values()
        users = {
            "networks": [port["network_id"] for port in ports],
            "subnets": [fixed.get("subnet_id") for port in ports for fixed in port["fixed_ips"]],
            "security_groups": [group for port in ports for group in port["security_groups"]],
            "volumes": [disk["uuid"] for server in servers for disk in server.get("block_device_mapping_v2", ())],
        }
        if key in users.get(name, ()):
            raise refuse("in use")
        self.rows[name].pop(key, None)
        rules = self.rows["security_group_rules"]
        for rule in [rule for rule in rules.values() if rule["security_group_id"] == key]:
            del rules[rule["id"]]


def _matches(value: Any, wanted: Any) -> bool:
    return value in wanted if isinstance(wanted, list) else value == wanted


def build_spec(run: str = "test-failover-1", cloud: str = CLOUD) -> IsolatedNetworkSpec:
    """Return a test with an access server that has a floating IP, and one copy that has a volume."""

    def describe(name: str, address: str, volume_gb: int, rule: AllowedTraffic) -> IsolatedServerSpec:
        return IsolatedServerSpec(name, name, address, "image", "flavor", 2, 4, volume_gb, (rule,))

    return IsolatedNetworkSpec(
        cloud=cloud,
        run=run,
        operator="wang fang",
        cidr=IPv4Network("192.168.252.0/24"),
        deadline=datetime.now(UTC) + timedelta(hours=1),
        public_key="ssh-ed25519 AAAA",
        access=describe("test-access", "192.168.252.10", 0, AllowedTraffic("egress", "192.168.252.11/32", 22)),
        access_port=AccessPortSpec("routed", ("10.252.0.0/16",), "router"),
        copies=(describe("test-db-1", "192.168.252.11", 5, AllowedTraffic("ingress", "192.168.252.10/32", 22)),),
    )


def build_test(site: FakeSite, spec: IsolatedNetworkSpec, state: Any = "running", minutes: int = 3) -> BuiltNetwork:
    """Create all resources of a test, with a lease that ends in `minutes`."""
    lease = NetworkLease(state, datetime.now(UTC) + timedelta(minutes=minutes), spec.operator)
    return NetworkBuilder(site, spec, create_network(site, spec, lease)).build()
