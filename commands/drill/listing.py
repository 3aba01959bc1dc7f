"""`govcloud drill list`: lists the scenarios and, for a topology, its declared drills and drill coverage."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from commands.drill.tables import drill_table, scenario_table
from govcloud.console import Console, Table
from govcloud.text import Text, abbreviate_names
from topology.language.time_zones import drill_calendars, to_local_time
from topology.model.values import duration

if TYPE_CHECKING:
    from dr_drills.coverage.rehearsals import Rehearsal
    from dr_drills.coverage.subjects import SubjectCoverage
    from topology.model import Cloud

FAILURE_LABELS = {
    "test-failover": Text("test failover", "隔离切换测试"),
    "switchover": Text("switchover", "计划切换"),
    "service": Text("service", "服务故障"),
    "host": Text("host", "主机故障"),
    "partition": Text("partition", "网络分区"),
    "site": Text("site", "中心故障"),
}
RESULT_LABELS = {"pass": Text("pass", "通过"), "fail": Text("FAIL", "未通过"), "unknown": Text("unknown", "未知")}
ENVIRONMENT_LABELS = {"lab": Text("lab", "实验环境"), "unknown": Text("environment unknown", "环境未知")}
OVERDUE = Text("OVERDUE", "逾期")


def list_scenarios(console: Console, path: Path | None = None) -> int:
    """List the available scenarios and, given a topology, its drills, their last scheduled runs and the coverage."""
    from dr_drills.drills.scenarios.catalogue import list_scenario_names, load_named_scenario

    console.limit_width()
    found = [load_named_scenario(name) for name in list_scenario_names()]
    document, tables = _describe_cloud(console, path) if path else ({"drills": {}}, ())
    scenarios = [one.model_dump(mode="json") for one in found]
    console.print_document({"ok": True, "exit_code": 0, "scenarios": scenarios, **document})
    for table in (scenario_table(found), *tables):
        console.print_table(table)
    return 0


def _describe_cloud(console: Console, path: Path) -> tuple[dict[str, object], tuple[Table, ...]]:
    from dr_drills.coverage.load import load_coverage
    from dr_drills.drills.scheduled_runs import read_scheduled_runs, select_last_runs
    from playbooks.controller.deployed_cloud import open_cloud

    deployed = open_cloud(path, console.note)
    cloud, home = deployed.cloud, deployed.home
    coverage = load_coverage(deployed, datetime.now(UTC))
    last_runs = {name: run for name, run in select_last_runs(read_scheduled_runs(home)).items() if name in cloud.drills}
    document: dict[str, object] = {
        "drills": {name: one.model_dump(mode="json") for name, one in cloud.drills.items()},
        "scheduled_runs": {name: run.model_dump(mode="json") for name, run in last_runs.items()},
        "coverage": [one.document() for one in coverage],
    }
    return document, (drill_table(cloud, drill_calendars(cloud), last_runs), build_coverage_table(cloud, coverage))


def build_coverage_table(cloud: Cloud, coverage: Sequence[SubjectCoverage]) -> Table:
    """Return the table of when each application and database was last drilled. Identical results share a row."""
    groups: dict[tuple[Text | str, ...], list[str]] = defaultdict(list)
    for one in coverage:
        rehearsals = _join(list(_describe_rehearsals(cloud, one)) or [Text("-", "-")])
        name = f"{one.current_name}*" if one.subject.kind == "database" else one.current_name
        groups[one.tier or "-", duration(one.interval_s), rehearsals, _describe_next_due(cloud, one)].append(name)
    columns = (
        Text("application or database*", "应用或数据库*"),
        Text("tier", "等级"),
        Text("every", "周期"),
        Text("last rehearsed", "最近一次演练"),
        Text("next due", "下次到期"),
    )
    rows = tuple(
        (Text(*(text.replace("、", ", ") for text in abbreviate_names(names))), *cells)
        for cells, names in groups.items()
    )
    overdue = sum(one.is_overdue for one in coverage)
    title = Text(
        f"\nLast rehearsals: {overdue} of {len(coverage)} overdue. Only drills that passed on production count",
        f"\n最近一次演练：共 {len(coverage)} 项，{overdue} 项逾期。只有在生产环境通过的演练才计入",
    )
    return Table(columns, rows, title)


def _describe_rehearsals(cloud: Cloud, coverage: SubjectCoverage) -> Iterator[Text]:
    """Yield the lines about each kind of failure that was rehearsed or has to be."""
    for kind, label in FAILURE_LABELS.items():
        failure = coverage.failures[kind]
        runs = [_describe_rehearsal(cloud, one) for one in (failure.production, failure.elsewhere) if one]
        if runs and failure.is_overdue:
            runs[0] = Text(f"{runs[0].en}, {OVERDUE.en}", f"{runs[0].zh}，{OVERDUE.zh}")
        if not runs and failure.is_required:
            runs = [Text("never", "从未")]
        yield from (Text(f"{label.en}: {run.en}", f"{label.zh}：{run.zh}") for run in runs)


def _describe_rehearsal(cloud: Cloud, rehearsal: Rehearsal) -> Text:
    day = f"{to_local_time(cloud, rehearsal.at):%Y-%m-%d}"
    result = RESULT_LABELS.get(rehearsal.result, RESULT_LABELS["unknown"])
    if place := ENVIRONMENT_LABELS.get(rehearsal.environment):
        return Text(f"{day} {result.en} ({place.en})", f"{day} {result.zh}（{place.zh}）")
    return Text(f"{day} {result.en}", f"{day} {result.zh}")


def _describe_next_due(cloud: Cloud, coverage: SubjectCoverage) -> Text:
    if coverage.is_overdue:
        return OVERDUE
    day = f"{to_local_time(cloud, min(_list_due_times(coverage))):%Y-%m-%d}"
    return Text(day, day)


def _list_due_times(coverage: SubjectCoverage) -> Iterator[datetime]:
    """Yield the due dates of an application or database: one per required failure type, and one for any drill."""
    current = [failure for failure in coverage.failures.values() if failure.is_current]
    yield from (failure.due for failure in current if failure.due and failure.is_required)
    yield max(failure.due for failure in current if failure.due)


def _join(lines: Iterable[Text]) -> Text:
    return Text(*("\n".join(texts) for texts in zip(*lines, strict=True)))
