"""The surviving copies of a database, as `recover` lists them, and the cost of promoting one of them."""

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

from govcloud.text import Text
from topology.planning.cluster_state import EMPTY_RANK, ClusterState, DataCopy, Tristate

UNITS = {"bytes": Text("bytes of WAL", "字节 WAL"), "transactions": Text("transaction(s)", "个事务")}


def format_time(time: datetime) -> str:
    return f"{time.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"


def list_copies(state: ClusterState) -> Iterator[Text]:
    """Yield a line for the copy at each site, the newest first."""
    for site in sorted(state.database_sites, key=state.rank_copy, reverse=True):
        text = _describe_copy(state.data_copies.get(site), is_newest=_is_newest(state, site))
        yield Text(f"  copy at {site}: {text.en}", f"  {site} 的副本：{text.zh}")


def _is_newest(state: ClusterState, site: str) -> bool:
    return state.rank_copy(site) == max(map(state.rank_copy, state.database_sites)) != EMPTY_RANK


def _describe_copy(copy: DataCopy | None, *, is_newest: bool) -> Text:
    if copy is None:
        return Text("unknown, because its server does not respond", "未知：其服务器无应答")
    if copy.rank is None:
        return Text("unknown, because its database is not running", "未知：其数据库未运行")
    if copy.rank == EMPTY_RANK:
        return Text("empty", "没有数据")
    at = Text(*[format_time(copy.committed_at)] * 2) if copy.committed_at else Text("unknown", "未知")
    mark = Text(" (newest known)", "（已知最新）") if is_newest else Text("", "")
    return Text(f"{copy.position}, last commit {at.en}{mark.en}", f"{copy.position}，最后提交于 {at.zh}{mark.zh}")


def describe_cost(service: str, state: ClusterState, to: str) -> Iterator[Text]:
    """Yield what each other copy that can be read has, and the copy at `to` lacks."""
    for site, copy in sorted(state.data_copies.items()):
        amount = copy.surplus.get(to)
        if site == to or amount == 0 or state.rank_copy(site) == EMPTY_RANK:
            continue
        unit, is_newer = UNITS[copy.unit], state.is_newer(site, to) is Tristate.YES
        has = (
            Text(f"has {amount:,} {unit.en}", f"有 {amount:,} {unit.zh}")
            if amount
            else Text("may have writes", "可能有一些写入")
        )
        kind = Text("a NEWER copy", "更新的副本") if is_newer else Text("a diverged copy", "已分叉的副本")
        yield Text(
            f"{service}: {kind.en} at {site} {has.en} that {to} lacks; they will be saved there, but not served",
            f"{service}：{site} 上{kind.zh}{has.zh}是 {to} 没有的；这些数据会保存在该主机上，但不对外提供",
        )


def build_copy_documents(state: ClusterState) -> list[dict[str, Any]]:
    """Return the copies whose servers respond as JSON values."""
    return [
        {
            "site": site,
            "host": copy.host,
            "position": copy.position or None,
            "committed_at": copy.committed_at and copy.committed_at.isoformat(),
            "newest": _is_newest(state, site),
            "surplus": dict(copy.surplus),
            "unit": copy.unit,
        }
        for site, copy in state.data_copies.items()
    ]
