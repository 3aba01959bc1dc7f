"""Output of `assess --base`: the effects of a topology change relative to an earlier revision."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

from commands.assess import GRADES, heads_of
from commands.durations import paused
from govcloud.console import Cell, Table
from govcloud.text import Text
from topology.assess.labels import of_part, several
from topology.assess.parts import Part, PartKind

if TYPE_CHECKING:
    from topology.assess.since import Since

JSON = dict[str, Any]
_GAINS = {
    "servers": Text("servers", "服务器"),
    "floating": Text("floating addresses", "浮动地址"),
    "subnets": Text("subnets", "子网"),
    "vcpus": Text("vCPUs", "vCPU"),
    "ram_gb": Text("memory GiB", "内存 GiB"),
    "disk_gb": Text("volumes GiB", "数据卷 GiB"),
}


def since_answer(document: JSON) -> Text:
    """Return one sentence with the number of single failures survived now and at the base revision."""
    now, then = (document["singles"][side] for side in ("after", "before"))
    cloud, revision = document["cloud"], document["revision"]
    return Text(
        f"{cloud} survives {now['kept']} of {now['total']} single failures automatically; "
        f"at {revision} it was {then['kept']} of {then['total']}",
        f"{cloud} 可自动承受 {now['total']} 种单一故障中的 {now['kept']} 种；"
        f"在 {revision} 时为 {then['total']} 种中的 {then['kept']} 种",
    )


def since_tables(since: Since) -> Iterator[Table]:
    """Yield the tables of changed verdicts, affected servers and changes in resource usage."""
    document, gains = since.document(), tuple(_GAINS.values())
    heads = heads_of(("failure", "tier", "before", "after", "services"), ("故障", "等级", "原为", "现为", "对象"))
    yield Table(heads, tuple(_verdicts(document["verdicts"])))
    heads = heads_of(("servers", "site", "count", "impact"), ("服务器", "中心", "台数", "影响"))
    yield Table(heads, tuple(_servers(document["servers"])))
    rows = ((site, *(f"{row[name]:+,}" for name in _GAINS)) for site, row in document["gains"].items())
    yield Table((Text("resource change at", "资源增减"), *gains), tuple(rows))


def _verdicts(rows: Sequence[JSON]) -> Iterator[tuple[Cell, ...]]:
    """Yield one row per verdict change, merging failures that change in the same way."""
    alike: dict[tuple[Any, ...], list[Text]] = {}
    for row in rows:
        key = row["tier"], row["before"], row["after"], tuple(row["names"])
        alike.setdefault(key, []).append(of_part(Part(PartKind(row["part"]["kind"]), row["part"]["name"])))
    for (tier, before, after, names), parts in alike.items():
        said = several([part.en for part in parts]).en, several([part.zh for part in parts]).zh
        yield Text(*said), tier, GRADES[before] if before else Text("new", "新增"), GRADES[after], several(names)


def _servers(rows: Sequence[JSON]) -> Iterator[tuple[Cell, ...]]:
    """Yield one row per action, site and write outage, with the names of the servers."""
    alike: dict[tuple[str, str, bool, float | None], list[JSON]] = {}
    for row in rows:
        alike.setdefault((row["act"], row["site"], row["writes_stop"], row["writes_stop_s"]), []).append(row)
    for (_, site, stop, seconds), same in alike.items():
        names = [name for row in same for name in row["names"]]
        yield several(names), site, str(len(names)), paused(Text(**same[0]["meaning"]), seconds, stop=stop)


def closing(document: JSON) -> Iterator[Text]:
    """Yield the notes that follow the tables."""
    if unwell := document["unwell"]:
        names = several(unwell)
        yield Text(f"not working even without any failure: {names.en}", f"没有任何故障时也无法工作：{names.zh}")
    if moved := document["moved"]:
        names = several([f"{row['department']} ({row['site']})" for row in moved])
        yield Text(
            f"addresses change in {len(moved)} subnets: {names.en}", f"{len(moved)} 个子网的地址将改变：{names.zh}"
        )
    if owed := document["drills_owed"]:
        yield Text(f"drills to repeat: {', '.join(owed)}", f"需重新演练：{'、'.join(owed)}")
