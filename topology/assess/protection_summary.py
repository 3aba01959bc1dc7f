"""Summarises, in a few lines, the applications without verified disaster recovery protection."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from govcloud.text import Text
from topology.assess.labels import abbreviate_titles
from topology.derived.protection import Protection, ProtectionState

_HEADINGS = {
    ProtectionState.UNPROTECTED: Text(
        "unprotected (their data is not replicated or not backed up)", "未保护（数据没有副本或没有备份）"
    ),
    ProtectionState.CLAIMED: Text(
        "declared as replicated by their department (not checked)", "由部门声明自行复制（未经核实）"
    ),
    ProtectionState.UNVERIFIED: Text("unverified (no probe)", "未验证（没有探测）"),
}


def summarize_protection(protection: Sequence[Protection], titles: Mapping[str, Text]) -> Iterator[Text]:
    """Yield a summary line each for the unprotected, self-replicated and unverified applications, worst first."""
    total = len(protection)
    for state, heading in _HEADINGS.items():
        if names := [one.application.name for one in protection if one.state is state]:
            who = abbreviate_titles(names, titles)
            yield Text(
                f"{len(names):,} of {total:,} application(s) {heading.en}: {who.en}",
                f"{total:,} 个应用中有 {len(names):,} 个{heading.zh}：{who.zh}",
            )
