"""Compares which tenants can reach each other with what the topology declares."""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any

from govcloud.errors import AnswerNo, GovcloudError, OutsideFailed
from govcloud.text import Text
from health.verdicts import Verdict
from inventories.loading import stack_output_reader
from operations.tenant_isolation.paths import (
    NetworkPath,
    choose_one_per_subnet,
    find_undeclared_paths,
    list_closed_paths,
    list_flow_paths,
)
from operations.tenant_isolation.probing import build_ssh_targets, probe_paths
from operations.tenant_isolation.servers import list_tenant_servers, read_admissions
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.budget import site_timeouts
from stacks.sites import query_sites
from topology.derived.network_flows import list_network_flows

_NOT_DEPLOYED = Text("the server is not deployed", "该服务器尚未部署")
_RULES_UNREAD = Text("its ingress rules could not be read from Neutron", "无法从 Neutron 读取其入站规则")


@dataclass(frozen=True)
class PathResult:
    """The result of probing a network path between two servers with a TCP connection.

    `is_open` is None if no probe ran, or if the probe got no response from a server that may be powered off.
    """

    path: NetworkPath
    is_open: bool | None

    @property
    def verdict(self) -> Verdict:
        """Whether the path is open or closed as the topology declares.

        An undeclared or missing Neutron rule fails even without a probe. UDP is not probed, so only its rules count.
        """
        if self.path.origin or not self.path.is_configured:
            return Verdict.FAIL
        if self.is_open is None:
            return Verdict.PASS if self.path.protocol == "udp" else Verdict.UNKNOWN
        return Verdict.PASS if self.is_open == bool(self.path.flow) else Verdict.FAIL

    def document(self) -> dict[str, Any]:
        path = self.path
        return {
            "source": path.source.label,
            "target": path.target.label,
            "protocol": path.protocol,
            "ports": list(path.ports),
            "flow": path.flow or None,
            "opened_by": path.origin or None,
            "reached": self.is_open,
            "verdict": str(self.verdict),
        }


@dataclass(frozen=True)
class IsolationReport:
    """The result of `govcloud status --isolation`. `unchecked` has the reason for each server that was left out."""

    cloud: str
    results: tuple[PathResult, ...]
    unchecked: Mapping[str, Text]
    site_errors: tuple[GovcloudError, ...] = ()

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        found: list[GovcloudError] = []
        if any(result.verdict is Verdict.FAIL for result in self.results):
            what = Text("the paths between tenants differ from the topology", "租户之间的连通情况与拓扑不符")
            fix = Text(
                "declare intended paths under network_flows; `govcloud deploy --refresh` restores the declared rules",
                "请在 network_flows 下声明确需的访问；`govcloud deploy --refresh` 可恢复已声明的规则",
            )
            found.append(AnswerNo(what, code="isolation-differs", fix=fix))
        if self.unchecked:
            what = Text(
                "some servers could not be checked, so their isolation is unknown", "部分服务器无法检查，其隔离情况未知"
            )
            fix = Text(
                "see docs/concepts/networks.md for what the check needs", "检查所需的条件见 docs/concepts/networks.md"
            )
            found.append(OutsideFailed(what, code="isolation-unknown", fix=fix))
        return (*found, *self.site_errors)

    @property
    def exit_code(self) -> int:
        """1 if a path differs from the topology, else 5 if something could not be checked, else 0."""
        return next((error.exit_code for error in self.messages), 0)

    def document(self) -> dict[str, Any]:
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "paths": [result.document() for result in self.results],
            "unchecked": {label: reason._asdict() for label, reason in self.unchecked.items()},
        }


def check_isolation(deployed: DeployedCloud) -> IsolationReport:
    """Check that departments can reach each other only as the topology declares. Nothing is changed.

    This reads every server's ingress rules from Neutron, and tries TCP connections from one server per subnet.
    """
    cloud, workspace, note = deployed.cloud, deployed.build_workspace(), deployed.note
    outputs = cache(stack_output_reader(workspace.home, workspace.folder, os.environ, note))
    servers, missing = list_tenant_servers(workspace, outputs)
    unchecked = dict.fromkeys(missing, _NOT_DEPLOYED)
    if not servers:
        return IsolationReport(cloud.name, (), unchecked)
    sites = query_sites(workspace.entries({one.site for one in servers}), read_admissions, site_timeouts(cloud))
    actual = {id_: rules for site in sites.values() if isinstance(site, dict) for id_, rules in site.items()}
    unchecked |= {server.label: _RULES_UNREAD for server in servers if server.id not in actual}
    # The address of a server that Neutron does not confirm may belong to another machine by now.
    servers = [server for server in servers if server.id in actual]

    samples = choose_one_per_subnet(servers)
    paths = [*find_undeclared_paths(servers, actual), *list_flow_paths(list_network_flows(cloud), servers, actual)]
    sources = dict.fromkeys((*samples, *(path.source for path in paths)))
    note(Text(f"probing from {len(sources)} server(s)", f"正在从 {len(sources)} 台服务器发起探测"))
    targets = build_ssh_targets(deployed.inventory, outputs, sources)
    paths += list_closed_paths([server for server in samples if server in targets])
    opened, failures = probe_paths(targets, sources, paths)
    unchecked |= {server.label: reason for server, reason in failures.items()}
    # A server that accepts no login may be off, and then every one of its ports looks closed.
    conclusive = {path: is_open for path, is_open in opened.items() if is_open or path.target not in failures}
    results = (PathResult(path, conclusive.get(path)) for path in paths)
    errors = tuple(site for site in sites.values() if isinstance(site, GovcloudError))
    return IsolationReport(cloud.name, tuple(results), unchecked, errors)
