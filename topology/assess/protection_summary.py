"""Summarises, in a few lines, the applications without verified disaster recovery protection."""

from collections.abc import Iterator, Mapping, Sequence

from govcloud.text import Text
from topology.assess.labels import abbreviate_titles
from topology.derived.protection import Protection, ProtectionCause, ProtectionState

_HEADINGS = {
    ProtectionState.UNPROTECTED: Text(
        "unprotected (their data is not replicated or not backed up)", "未保护（数据没有副本或没有备份）"
    ),
    ProtectionState.CLAIMED: Text(
        "declared as replicated by their department (not checked)", "由部门声明自行复制（未经核实）"
    ),
    ProtectionState.UNVERIFIED: Text("unverified (no probe)", "未验证（没有探测）"),
}
_COPIED = Text(
    "copied whole (`govcloud status` shows whether a test boot has passed)",
    "整机复制（启动测试是否通过见 `govcloud status`）",
)


def summarize_protection(protection: Sequence[Protection], titles: Mapping[str, Text]) -> Iterator[Text]:
    """Yield a summary line each for the unprotected, self-replicated, unverified and copied applications."""
    total, groups = len(protection), {heading: list[str]() for heading in (*_HEADINGS.values(), _COPIED)}
    for one in (one for one in protection if not one.is_pass):
        groups[_COPIED if one.cause is ProtectionCause.COPIED else _HEADINGS[one.state]].append(one.application.name)
    for heading, names in groups.items():
        if names:
            who = abbreviate_titles(names, titles)
            yield Text(
                f"{len(names):,} of {total:,} application(s) {heading.en}: {who.en}",
                f"{total:,} 个应用中有 {len(names):,} 个{heading.zh}：{who.zh}",
            )
