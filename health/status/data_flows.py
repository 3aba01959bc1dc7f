"""The health rules and `govcloud status` rows for data flows."""

from collections.abc import Iterator
from dataclasses import asdict, dataclass
from math import inf
from typing import Any

from govcloud.text import NOTHING, Text
from health.findings import HealthFinding, failed
from health.probes.data_flows import FlowReading, explain_problem
from health.probes.exporter import HostReading, read_host
from health.readings import Readings
from health.service_checks import HealthRule
from health.verdicts import Verdict
from inventories.components import Component
from inventories.fleet import Fleet

WAVE_PHASES = {
    "following": Text("following the old server; ", "正在从原服务器同步；"),
    "cut-over": Text("cut over, replicating back; ", "已割接，正在反向复制；"),
}


@dataclass(frozen=True)
class DataFlowView:
    """A data flow's entry in `govcloud status`: its lag limit, and the status reported by the primary that runs it."""

    name: str
    max_lag_s: int
    reading: FlowReading
    kind: str = "data-flow"
    may_lose: int | None = None
    versions: tuple[str, ...] = ()

    def summary(self) -> Text:
        if rows := self.reading.differing_rows:
            return Text(f"stopped; rows that differ: {rows}", f"已停止；{rows} 行不一致")
        if (lag := self.reading.lag_s) is None:
            return Text("the lag is unknown", "延迟未知")
        if self.reading.phase == "not-started":
            return explain_problem(self.reading.phase, "")[0]
        en, zh = WAVE_PHASES.get(self.reading.phase, NOTHING)
        return Text(
            f"{en}lag {lag:.1f} s, limit {self.max_lag_s} s", f"{zh}延迟 {lag:.1f} 秒，上限 {self.max_lag_s} 秒"
        )

    def document(self) -> dict[str, Any]:
        return {**asdict(self.reading), "max_lag_s": self.max_lag_s}


def list_flow_views(fleet: Fleet, readings: Readings) -> Iterator[DataFlowView]:
    hosts = fleet.running(Component.FLOW_AGENT)
    reports = [one.flows for host in hosts if isinstance(one := readings.of(read_host)[host.name], HostReading)]
    for name, limit in {name: limit for host in hosts for name, limit in host.patroni.flow_lag_limits.items()}.items():
        # A former primary may still report the flow, with a growing lag.
        found = [report[name] for report in reports if name in report] or [FlowReading(None, "not-running")]
        yield DataFlowView(name, limit, min(found, key=lambda one: inf if one.lag_s is None else one.lag_s))


def _check_running(view: DataFlowView) -> Iterator[HealthFinding]:
    if problem := view.reading.problem:
        what, fix = explain_problem(problem, view.reading.detail)
        verdict = Verdict.UNKNOWN if problem in {"busy", "not-running"} else Verdict.FAIL
        yield HealthFinding(verdict, "", Text(f"{what.en}; {fix.en}", f"{what.zh}；{fix.zh}"))


def _check_lag(view: DataFlowView) -> Iterator[HealthFinding]:
    if (view.reading.lag_s or 0) > view.max_lag_s:
        lag, log = view.summary(), "`journalctl -u govcloud-flows`"
        yield failed("", f"{lag.en}; see {log} on the primary", f"{lag.zh}；请在主库查看 {log}")


FLOW_RULES = (
    HealthRule("S95", Text("Every data flow is replicating.", "每个数据流都在复制。"), _check_running),
    HealthRule(
        "S96", Text("The lag of every data flow is within its limit.", "每个数据流的延迟都未超限。"), _check_lag
    ),
)
FLOW_RULE_IDS = frozenset(rule.id for rule in FLOW_RULES)
