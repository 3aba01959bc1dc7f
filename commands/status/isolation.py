"""`govcloud status --isolation`: which tenants reach each other."""

from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING

from govcloud.console import Cell, Console, Table
from govcloud.text import Text
from topology.assess.labels import abbreviate_titles

if TYPE_CHECKING:
    from operations.tenant_isolation.check import IsolationReport, PathResult
    from playbooks.controller.deployed_cloud import DeployedCloud

_SUMMARY_COLUMNS = (
    Text("paths", "访问路径"),
    Text("as declared", "符合声明"),
    Text("different", "不符"),
    Text("unknown", "未知"),
)
_PATH_COLUMNS = (
    Text("from", "来源"),
    Text("to", "目标"),
    Text("ports", "端口"),
    Text("probe", "探测结果"),
    Text("problem", "问题"),
)
_UNCHECKED_COLUMNS = (Text("servers not checked", "未检查的服务器"), Text("reason", "原因"))
_PROBE_LABELS = {True: Text("reached", "可达"), False: Text("no answer", "无应答"), None: Text("none", "未探测")}


def show_isolation(console: Console, cloud: DeployedCloud) -> int:
    """Check the isolation of the tenants, print the result and return the exit code."""
    from operations.tenant_isolation.check import check_isolation

    return console.print_report(check_isolation(cloud), isolation_tables)


def isolation_tables(report: IsolationReport) -> Iterator[Table]:
    """Yield the counts by flow, each path that differs from the topology, and the servers that were not checked."""
    counts: dict[Text, Counter[str]] = {}
    for result in report.results:
        flow = result.path.flow
        label = Text(f"flow {flow}", f"访问关系 {flow}") if flow else Text("closed between tenants", "租户之间应关闭")
        counts.setdefault(label, Counter())[result.verdict] += 1
    rows = ((label, str(one["pass"]), str(one["fail"]), str(one["unknown"])) for label, one in counts.items())
    yield Table(_SUMMARY_COLUMNS, tuple(rows) or ((Text("none to probe", "没有可探测的路径"), "0", "0", "0"),))
    yield Table(_PATH_COLUMNS, tuple(_build_path_row(one) for one in report.results if one.verdict == "fail"))
    by_reason: dict[Text, list[str]] = {}
    for server, reason in report.unchecked.items():
        by_reason.setdefault(reason, []).append(server)
    yield Table(_UNCHECKED_COLUMNS, tuple((abbreviate_titles(names, {}), why) for why, names in by_reason.items()))


def _build_path_row(result: PathResult) -> tuple[Cell, ...]:
    path = result.path
    if path.origin:
        problem = Text(
            f"opened by the undeclared rule or unsecured port {path.origin}",
            f"由未声明的规则或未启用端口安全的端口 {path.origin} 开放",
        )
    elif not path.is_configured:
        problem = Text(f"a rule of flow {path.flow} is missing", f"缺少访问关系 {path.flow} 的规则")
    elif path.flow:
        problem = Text(
            f"flow {path.flow} has its rule; check the routes, and the target's power and firewall",
            f"访问关系 {path.flow} 的规则已存在；请检查路由以及目标的电源和防火墙",
        )
    else:
        problem = Text("the topology does not allow this connection", "拓扑不允许该连接")
    ports = "-".join(map(str, dict.fromkeys(path.ports)))
    return path.source.label, path.target.label, f"{path.protocol} {ports}", _PROBE_LABELS[result.is_open], problem
