"""The sentences of an incident report, which the terminal, the HTML page and the papers share."""

import math
from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta
from typing import Any

from govcloud.text import Text, join_texts

Incident = Mapping[str, Any]
NOTABLE_SKEW_S = 1.0
ROLES = {
    "operator": Text("operator", "操作员"),
    "approver": Text("approver", "批准人"),
    "witness": Text("witness", "见证人"),
}
_NOT_RECORDED = Text(
    "unknown: this machine has no journal of a run that found the service down",
    "未知：本机没有发现业务中断的那次执行的日志",
)


def format_utc(at: str, *, rounds_up: bool = False) -> str:
    """Format a time to the second. An upper bound is rounded up, so that it stays a bound."""
    moment = datetime.fromisoformat(at) + timedelta(milliseconds=999 if rounds_up else 0)
    return f"{moment:%Y-%m-%d %H:%M:%S} UTC"


def describe_duration(figures: Mapping[str, Any]) -> Text:
    """Return the bounds `low_s` and `high_s` in whole seconds. `low_s` must be known."""
    low, high = math.floor(figures["low_s"]), figures["high_s"]
    if high is None:
        return Text(f"at least {low} s", f"至少 {low} 秒")
    return Text(f"{low} to {math.ceil(high)} s", f"{low} 至 {math.ceil(high)} 秒")


def describe_outage(incident: Incident) -> Text:
    """Say how long the users' outage lasted. This also accepts an entry of the incident's `services`."""
    outage = incident["outage"]
    if outage["low_s"] is None:
        return _NOT_RECORDED
    text = describe_duration(outage)
    if outage["ended_latest"] is None:
        return join_texts(text, Text("no write has been acknowledged since", "此后尚无写入获得确认"))
    return text


def describe_loss(incident: Incident) -> Text:
    """Say which writes are or may be lost. This also accepts an entry of the incident's `services`."""
    loss = incident["loss"]
    count, span = loss["transactions"], describe_span(loss)
    if loss.get("at_two_sites"):
        return Text(
            "none: 0 acknowledged writes are lost, because each commit waited for a second site; "
            "any commits that the old primary saves were never acknowledged",
            "无：丢失的已确认写入为 0，因为每次提交都等待过第二个中心；原主库另行保存的提交均未获得确认",
        )
    if count == 0:
        return Text("none: the returned hosts had no later commit", "无：恢复的主机上没有更晚的提交")
    if count is None:
        return Text(f"unknown: writes{span.en} may be missing", f"未知：{span.zh}写入可能缺失")
    about = Text("", "") if loss["exact"] else Text("about ", "约 ")
    return Text(
        f"{about.en}{count} transaction(s){span.en} are missing from the live database, and were saved",
        f"{span.zh} {about.zh}{count} 个事务不在现行数据库中，均已另行保存",
    )


def describe_span(loss: Mapping[str, Any]) -> Text:
    if loss["from"] is None:
        return Text(" from before the failure", "故障之前的")
    start = format_utc(loss["from"])
    if loss["until"] is None:
        return Text(f" after {start}", f"{start} 之后的")
    end = format_utc(loss["until"], rounds_up=True)
    return Text(f" between {start} and {end}", f"{start} 至 {end} 之间的")


def list_findings(incident: Incident) -> Iterator[tuple[Text, Text]]:
    """Yield the label and the text of each finding: the outage, the evidence for it, the loss and what remains."""
    for name, figures in incident["services"].items():
        suffix = f" ({name})" if len(incident["services"]) > 1 else ""
        rows = (
            (Text("outage", "中断时间"), describe_outage(figures)),
            *_list_outage_times(figures["outage"]),
            (Text("data loss", "数据丢失"), describe_loss(figures)),
        )
        yield from ((Text(label.en + suffix, label.zh + suffix), text) for label, text in rows)
    for run in incident["runs"]:
        if (seconds := run.get("interruption_s")) is not None:
            en, zh = (
                f"interrupted test clients for at most {seconds:.1f} s",
                f"测试客户端最长中断不超过 {seconds:.1f} 秒",
            )
            yield Text(run["plan"], run["plan"]), Text(en, zh)
    if (skew := incident["clock_skew_s"]) >= NOTABLE_SKEW_S:
        en = f"the hosts' clocks differ from this machine's by up to {skew:.1f} s, which widens every bound"
        yield Text("clocks", "时钟"), Text(en, f"主机时钟与本机最多相差 {skew:.1f} 秒，各上下界已相应放宽")
    if earlier := ", ".join(run["run"] for run in incident["runs"][:-1]):
        yield Text("earlier runs", "此前的执行"), Text(earlier, earlier)
    yield Text("state", "状态"), _OPEN if incident["state"] == "open" else Text("complete", "已结束")


_OPEN = Text(
    "open; when the lost hosts are back, `govcloud recover` counts the missing transactions and closes it",
    "未结束；失效的主机恢复后，`govcloud recover` 会清点缺失的事务并结束该事件",
)


def _list_outage_times(outage: Mapping[str, Any]) -> Iterator[tuple[Text, Text]]:
    rows = (
        ("began_earliest", Text("began after", "开始晚于"), Text("the newest commit found", "已找到的最后一次提交")),
        ("began_latest", Text("began before", "开始早于"), Text("first seen down", "首次发现中断")),
        ("ended_latest", Text("ended by", "结束不晚于"), Text("first acknowledged write", "首次获得确认的写入")),
    )
    for key, label, why in rows:
        if outage[key]:
            at = format_utc(outage[key], rounds_up=key != "began_earliest")
            yield label, Text(f"{at} ({why.en})", f"{at}（{why.zh}）")


def describe_saved_copy(copy: Mapping[str, Any]) -> Text:
    """Say what one saved copy holds and where it is. The caller shows its `command` next."""
    count, host = copy["transactions"], copy["host"]
    about = Text("", "") if copy["exact"] else Text("about ", "约 ")
    return Text(
        f"{about.en}{count} transaction(s) saved on {host}; open them there with:",
        f"{about.zh}{count} 个事务已保存在 {host}；在该主机上查看：",
    )


def describe_decision(decision: Mapping[str, Any]) -> Text:
    at, who, role = format_utc(decision["at"]), decision["who"], ROLES[decision["role"]]
    return Text(f"{at} {who} ({role.en}) {decision['en']}", f"{at} {who}（{role.zh}）{decision['zh']}")
