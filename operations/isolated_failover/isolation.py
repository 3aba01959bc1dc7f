"""Verifies that a test network cannot reach production, before any department's data or program is copied into it."""

import json
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from govcloud.errors import AnswerNo, OutcomeUnknown
from govcloud.polling import wait_until
from govcloud.text import Text
from inventories.hosts import HostRegistry
from operations.isolated_failover.hosts import call_concurrently
from operations.isolated_failover.plan import ACCESS_SERVER, CLIENT_PORTS, IsolatedFailoverPlan
from playbooks.controller.connections import HostConnections
from stacks.isolated_network.build import DEADLINE_UNIT
from stacks.isolated_network.spec import SSH_PORT
from topology.derived.service_kind import get_kind_spec
from topology.kind_names import MANAGED_APPLICATION

Target = tuple[str, int]
PROBE_SCRIPT = Path(__file__).parent / "on_hosts" / "try_connections.py"
PROBE_TIMEOUT_S = 90.0
TIMER_TIMEOUT_S = 180.0
"""How long to wait for a test server's power-off timer, which cloud-init may start only after SSH is up."""
MAX_TARGETS = 8
PRODUCTION_PORTS = {
    "object-store": CLIENT_PORTS["store"],
    "repository": 443,
    "dns": 53,
    MANAGED_APPLICATION: CLIENT_PORTS["application"],
}
"""For each service kind other than the databases, a port that production hosts can reach and test servers must not."""


def list_outside_targets(registry: HostRegistry, plan: IsolatedFailoverPlan) -> list[Target]:
    """Return the production addresses and ports that a test server must not reach, starting with the test's site."""
    kinds = {host: registry.service(host).kind for host in registry.hosts}
    ports = {host: PRODUCTION_PORTS.get(kind) or get_kind_spec(kind).database_port for host, kind in kinds.items()}
    hosts = sorted(filter(ports.get, ports), key=lambda host: host.site != plan.site)
    return [(host.address, ports[host]) for host in hosts[:MAX_TARGETS]]


def verify_isolation(
    plan: IsolatedFailoverPlan, outside: Sequence[Target], test: HostConnections, production: HostConnections
) -> None:
    """Verify that no test server can reach production, and that each has a timer to power off at the deadline.

    Two control checks rule out a network that is merely broken: a production host must reach one of the same targets,
    and each test server must reach its allowed peers. Raises AnswerNo for a leak, and OutcomeUnknown if a control
    fails.
    """

    def probe(runner: HostConnections, host: str, inside: Sequence[Target], gateway: str = "") -> Any:
        request = json.dumps({"inside": inside, "outside": outside, "gateway": gateway})
        argv = ("python3", "-I", "-c", PROBE_SCRIPT.read_text(encoding="utf-8"))
        return json.loads(runner.run(host, argv, PROBE_TIMEOUT_S, request))

    calls = {
        plan.neighbor.name: partial(probe, production, plan.neighbor.name, ()),
        ACCESS_SERVER: partial(probe, test, ACCESS_SERVER, [(copy.address, SSH_PORT) for copy in plan.copies]),
    }
    for copy in plan.copies:
        allowed = [rule for rule in plan.list_traffic(copy.address) if rule.direction == "egress"]
        inside = [(copy.address, SSH_PORT), *((rule.peer.removesuffix("/32"), rule.port) for rule in allowed)]
        calls[copy.name] = partial(probe, test, copy.name, inside, plan.access_address)
    readings = call_concurrently(calls)
    control = readings.pop(plan.neighbor.name)
    require_no_defects(list(_list_leaks(readings, outside)))
    silent = [host for host, reading in readings.items() if not all(reading["inside"])]
    if silent or not any(control["outside"]):
        raise OutcomeUnknown(
            Text(
                "cannot verify that the test network is isolated, because allowed connections failed too",
                "允许的连接也失败了，因此未能证明网络已隔离",
            ),
            code="test-failover-isolation-unproved",
            where=", ".join(silent) or plan.neighbor.name,
            fix=Text("check the site's network with `govcloud status`", "请用 `govcloud status` 检查该中心的网络"),
        )
    call_concurrently({host: partial(_require_deadline_timer, test, host) for host in readings})


def _require_deadline_timer(test: HostConnections, host: str) -> None:
    argv = ("systemctl", "show", "--value", "--property=ActiveState", f"{DEADLINE_UNIT}.timer")
    if not wait_until(lambda: test.run(host, argv, PROBE_TIMEOUT_S).strip() == "active", TIMER_TIMEOUT_S, 1.0):
        raise AnswerNo(
            Text(
                "the timer that powers this test server off at the deadline is not running",
                "用于在截止时间关闭该测试服务器的定时器未运行",
            ),
            code="test-failover-deadline-unarmed",
            where=host,
            fix=Text(
                "use an image whose cloud-init runs `write_files` and `runcmd`",
                "请使用 cloud-init 会执行 `write_files` 与 `runcmd` 的镜像",
            ),
        )


def _list_leaks(readings: Mapping[str, Any], outside: Sequence[Target]) -> Iterator[Text]:
    for host, reading in readings.items():
        for (address, port), is_port_reachable in zip(outside, reading["outside"], strict=True):
            if is_port_reachable:
                yield Text(f"{host} reached {address}:{port}", f"{host} 能够连到 {address}:{port}")
        if host == ACCESS_SERVER and reading["forwards"]:
            yield Text(f"{host} forwards packets", f"{host} 会转发数据包")
        if host != ACCESS_SERVER and reading["has_gateway"]:
            yield Text(f"{host} has a route through a gateway", f"{host} 有经过网关的路由")


def require_no_defects(defects: Sequence[Text]) -> None:
    """Raise AnswerNo if any defect was found in the isolation of the test network."""
    if defects:
        en, zh = "; ".join(one.en for one in defects[:4]), "；".join(one.zh for one in defects[:4])
        raise AnswerNo(
            Text(f"the test network is not isolated: {en}", f"测试网络未隔离：{zh}"),
            code="test-failover-not-isolated",
            fix=Text(
                "ask the site's team whether Neutron enforces port security and security groups",
                "请向该中心团队确认 Neutron 是否强制执行端口安全与安全组",
            ),
        )
