"""What a change of the topology changes, held against an earlier revision."""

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
    """Return in one sentence what is survived now, and what was."""
    now, then = (document["singles"][side] for side in ("after", "before"))
    cloud, revision = document["cloud"], document["revision"]
    return Text(
        f"{cloud} survives {now['kept']} of {now['total']} single failures by itself; "
        f"at {revision} it was {then['kept']} of {then['total']}",
        f"{cloud} 可自行承受 {now['total']} 种单一故障中的 {now['kept']} 种；"
        f"在 {revision} 时为 {then['total']} 种中的 {then['kept']} 种",
    )


def since_tables(since: Since) -> Iterator[Table]:
    """Yield the verdicts that changed, the servers that are touched, what is used more or less."""
    document, gains = since.document(), tuple(_GAINS.values())
    heads = heads_of(("failure", "tier", "was", "is", "for"), ("故障", "等级", "原为", "现为", "对象"))
    yield Table(heads, tuple(_verdicts(document["verdicts"])))
    heads = heads_of(("servers", "at", "number", "are"), ("服务器", "中心", "台数", "将"))
    yield Table(heads, tuple(_servers(document["servers"])))
    rows = ((site, *(f"{row[name]:+,}" for name in _GAINS)) for site, row in document["gains"].items())
    yield Table((Text("more or less at", "增减"), *gains), tuple(rows))


def _verdicts(rows: Sequence[JSON]) -> Iterator[tuple[Cell, ...]]:
    """Yield a row for each change; failures with the same one share it."""
    alike: dict[tuple[Any, ...], list[Text]] = {}
    for row in rows:
        key = row["tier"], row["before"], row["after"], tuple(row["names"])
        alike.setdefault(key, []).append(of_part(Part(PartKind(row["part"]["kind"]), row["part"]["name"])))
    for (tier, before, after, names), parts in alike.items():
        said = several([part.en for part in parts]).en, several([part.zh for part in parts]).zh
        yield Text(*said), tier, GRADES[before] if before else Text("new", "新增"), GRADES[after], several(names)


def _servers(rows: Sequence[JSON]) -> Iterator[tuple[Cell, ...]]:
    """Yield a row for each site, act and pause of a database, with the names of the servers."""
    alike: dict[tuple[str, str, bool, float | None], list[JSON]] = {}
    for row in rows:
        alike.setdefault((row["act"], row["site"], row["writes_stop"], row["writes_stop_s"]), []).append(row)
    for (_, site, stop, seconds), same in alike.items():
        names = [name for row in same for name in row["names"]]
        yield several(names), site, str(len(names)), paused(Text(**same[0]["meaning"]), seconds, stop=stop)


def closing(document: JSON) -> Iterator[Text]:
    """Yield what is said below the tables."""
    if unwell := document["unwell"]:
        names = several(unwell)
        yield Text(f"not working even while nothing has failed: {names.en}", f"没有任何故障时也无法工作：{names.zh}")
    if moved := document["moved"]:
        names = several([f"{row['department']} ({row['site']})" for row in moved])
        yield Text(
            f"addresses change in {len(moved)} subnets: {names.en}", f"{len(moved)} 个子网的地址将改变：{names.zh}"
        )
    if owed := document["drills_owed"]:
        yield Text(f"to be drilled again: {', '.join(owed)}", f"需重新演练：{'、'.join(owed)}")
