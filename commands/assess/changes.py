"""Output of `assess --base`: the effects of a topology change relative to an earlier revision."""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

from commands.assess.tables import GRADES, Titles, make_columns
from commands.tables import add_write_outage
from govcloud.console import Cell, Table
from govcloud.text import Text, abbreviate_names
from topology.assess.components import ComponentKind, FailureComponent
from topology.assess.labels import MAX_NAMES_SHOWN, abbreviate_titles, label_component
from topology.assess.protection_summary import summarize_protection

if TYPE_CHECKING:
    from topology.assess.comparison import TopologyComparison

JSON = dict[str, Any]
_NEW = Text("new", "新增")
_RESOURCE_COLUMNS = {
    "servers": Text("servers", "服务器"),
    "floating": Text("floating addresses", "浮动地址"),
    "subnets": Text("subnets", "子网"),
    "vcpus": Text("vCPUs", "vCPU"),
    "ram_gb": Text("memory GiB", "内存 GiB"),
    "disk_gb": Text("volumes GiB", "数据卷 GiB"),
}


def summarize_change(document: JSON) -> Text:
    """Return one sentence with the number of single failures survived now and at the base revision."""
    now, then = (document["singles"][side] for side in ("after", "before"))
    cloud, revision = document["cloud"], document["revision"]
    return Text(
        f"{cloud} survives {now['kept']} of {now['total']} single failures automatically; "
        f"at {revision} it was {then['kept']} of {then['total']}",
        f"{cloud} 可自动承受 {now['total']} 种单一故障中的 {now['kept']} 种；"
        f"在 {revision} 时为 {then['total']} 种中的 {then['kept']} 种",
    )


def change_tables(since: TopologyComparison) -> Iterator[Table]:
    """Yield the tables of what a topology change alters: protection, failure outcomes, servers, and resource usage."""
    document, gains = since.document(), tuple(_RESOURCE_COLUMNS.values())
    titles = since.after.assessment.titles
    columns = make_columns(("applications", "before", "after", "reason"), ("应用", "原为", "现为", "原因"))
    yield Table(columns, tuple(_protection_rows(since)))
    columns = make_columns(("failure", "tier", "before", "after", "services"), ("故障", "等级", "原为", "现为", "对象"))
    yield Table(columns, tuple(_verdict_rows(document["verdicts"], titles)))
    columns = make_columns(("servers", "site", "count", "impact"), ("服务器", "中心", "台数", "影响"))
    yield Table(columns, tuple(_server_rows(document["servers"])))
    rows = ((site, *(f"{row[name]:+,}" for name in _RESOURCE_COLUMNS)) for site, row in document["gains"].items())
    yield Table((Text("resource change at", "资源增减"), *gains), tuple(rows))


def _protection_rows(since: TopologyComparison) -> Iterator[tuple[Cell, ...]]:
    """Yield a row for the applications whose DR protection changed. Those with the same change share a row."""
    alike: dict[tuple[Text, Text, Text], list[str]] = {}
    for before, after, _ in since.protection_changes:
        key = before.label if before else _NEW, after.state.label, after.reason
        alike.setdefault(key, []).append(after.application.name)
    yield from ((abbreviate_titles(names, since.after.assessment.titles), *key) for key, names in alike.items())


def _verdict_rows(rows: Sequence[JSON], titles: Titles) -> Iterator[tuple[Cell, ...]]:
    """Yield a row for the failures whose assessed outcome changed. Those with the same change share a row."""
    alike: dict[tuple[Any, ...], list[Text]] = {}
    for row in rows:
        key = row["tier"], row["before"], row["after"], tuple(row["names"])
        alike.setdefault(key, []).append(
            label_component(FailureComponent(ComponentKind(row["part"]["kind"]), row["part"]["name"]))
        )
    for (tier, before, after, names), parts in alike.items():
        yield (
            abbreviate_names(parts, MAX_NAMES_SHOWN),
            tier,
            GRADES[before] if before else _NEW,
            GRADES[after],
            abbreviate_titles(names, titles),
        )


def _server_rows(rows: Sequence[JSON]) -> Iterator[tuple[Cell, ...]]:
    """Yield the rows of affected servers. Servers with the same action, site and write outage share a row."""
    alike: dict[tuple[str, str, bool, float | None], list[JSON]] = {}
    for row in rows:
        alike.setdefault((row["act"], row["site"], row["writes_stop"], row["writes_stop_s"]), []).append(row)
    for (_, site, stop, seconds), same in alike.items():
        names = [name for row in same for name in row["names"]]
        yield (
            abbreviate_names(names, MAX_NAMES_SHOWN),
            site,
            str(len(names)),
            add_write_outage(Text(**same[0]["meaning"]), seconds, stop=stop),
        )


def list_change_notes(since: TopologyComparison) -> Iterator[Text]:
    """Yield notes on unprotected applications, non-working services, renumbered subnets, and drills to repeat."""
    document, assessment = since.document(), since.after.assessment
    yield from summarize_protection(assessment.protection, assessment.titles)
    if unhealthy := document["unwell"]:
        names = abbreviate_titles(unhealthy, assessment.titles)
        yield Text(
            f"services not working even without any failure: {names.en}", f"没有任何故障时也无法工作：{names.zh}"
        )
    if moved := document["moved"]:
        names = abbreviate_names([f"{row['department']} ({row['site']})" for row in moved])
        yield Text(
            f"the IP addresses change in {len(moved)} subnets: {names.en}",
            f"{len(moved)} 个子网的地址将改变：{names.zh}",
        )
    if owed := document["drills_owed"]:
        yield Text(
            f"drills to repeat after this change: {abbreviate_names(owed).en}",
            f"需重新演练：{abbreviate_names(owed).zh}",
        )
