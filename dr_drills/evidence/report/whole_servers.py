"""Builds the report of a failover, failback or fence of whole servers from its journal events. No I/O.

The time of a lost server's last write is unknown. It lies between the newest point that was made while the server ran,
and the time by which the server was known to be off. An API that stops answering proves nothing: the guests may still
run.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.verify import JournalFinding
from dr_drills.evidence.report.assemble import build_chain_section
from dr_drills.evidence.report.incident_rules import compare_bounds
from dr_drills.evidence.report.incident_runs import format_time, list_decisions, parse_time
from dr_drills.evidence.report.incident_text import describe_decision, describe_duration, describe_span, format_utc
from dr_drills.evidence.report.record import RunRecord
from dr_drills.evidence.report.restores import RULE_DESCRIPTIONS, check_journal
from dr_drills.evidence.report.rule_result import RuleResult
from govcloud.text import Text, abbreviate_names, join_texts
from health.verdicts import Verdict, combine_verdicts

Entry = Mapping[str, Any]
REPORT_FORMAT = 1
TITLES = {
    "failover": Text("Failover of whole servers", "整机切换"),
    "failback": Text("Failback of whole servers", "整机回切"),
    "fence": Text("Fencing of a server that returned", "隔离已恢复的源服务器"),
}
REQUIREMENTS = {
    "W01": RULE_DESCRIPTIONS["B01"],
    "W02": Text("Nova started every server.", "Nova 已启动每台服务器。"),
    "W03": Text(
        "The writes that each server may have lost are within its RPO.", "各服务器可能丢失的写入均在 RPO 之内。"
    ),
    "W04": RULE_DESCRIPTIONS["B04"],
}
LOSSLESS_ACTIONS = frozenset({"move", "failback"})
ROUNDING_S = 1.0
"""The times of attestations and of the notes on points are rounded down to the second."""
_TESTS = {
    "pass": Text("this point passed", "该恢复点已通过"),
    "fail": Text("this point FAILED", "该恢复点未通过"),
    "earlier": Text("this point was not tested; another point passed", "该恢复点未测试；其他恢复点已通过"),
    "never": Text("no point had passed", "没有任何恢复点通过"),
}
_NOT_MEASURED = Text(
    "the users' outage, and so the RTO: it ends only when the programs are ready and the routes have moved. "
    "Databases and other servers are not in this report",
    "用户的中断时间及 RTO：须待程序就绪且路由迁移完成，中断才结束。本报告不含数据库和其他服务器",
)


def is_server_run(events: Sequence[Event]) -> bool:
    return bool(events) and "whole_servers" in events[0].data


def build_server_report(
    events: Sequence[Event], findings: Sequence[JournalFinding] = (), copies: Iterable[str] = ()
) -> dict[str, Any]:
    """Return the JSON report. `findings` are the journal's integrity problems; `copies` are where its head is."""
    record = RunRecord(tuple(events))
    facts, servers, ended = record.facts, list(_list_servers(record)), record.ended
    results = {"W01": _judge_end(ended), **_judge_servers(record, servers), "W04": check_journal(findings)}
    return {
        "format": REPORT_FORMAT,
        **{name: facts[name] for name in ("run", "scenario", "cloud", "operator", "topology_sha256", "time_zone")},
        "plan_sha256": facts.get("plan_sha256"),
        "verdict": str(combine_verdicts(one.verdict for one in results.values())),
        "reasons": [one.document(rule, REQUIREMENTS[rule]) for rule, one in results.items()],
        "began": events[0].at,
        "ended": ended and ended.at,
        "whole_servers": servers,
        "refused": facts.get("refused", []),
        "routes": [dict(one.data) for one in record.select_events(EventKind.MEASURED) if one.row == "route"],
        "decisions": sorted(list_decisions(record), key=lambda one: one["at"]),
        "chain": build_chain_section(events, findings, copies),
    }


def judge_finished_run(events: Sequence[Event]) -> Verdict:
    """Return the verdict that the report will have if the run now ends without an error."""
    record = RunRecord(tuple(events))
    return combine_verdicts(one.verdict for one in _judge_servers(record, list(_list_servers(record))).values())


def _list_servers(record: RunRecord) -> Iterator[Entry]:
    done = {(event.row, event.data["server"]): event for event in record.select_events(EventKind.STEP_DONE)}
    witnesses = {one["site"]: one for one in record.facts.get("witnesses", ())}
    for planned in record.facts["whole_servers"]:
        entry, key = dict(planned), planned["id"]
        if (commit := done.get(("commit", key))) and "point" in commit.data:  # a planned move makes its own point
            entry |= {name: commit.data[name] for name in ("point", "taken")}
        fence, witness = done.get(("fence", key)) or done.get(("stop-copy", key)), witnesses.get(entry["site"])
        start = done.get(("start", key)) or done.get(("return", key))
        entry |= {
            "fenced_at": fence.at if fence and "only_attested" not in fence.data else None,
            "attested": witness and {name: witness[name] for name in ("who", "signed_at")},
            "started": start and {"id": start.data["id"], "at": start.at, "seconds": record.get_elapsed_s(start)},
        }
        loss = _bound_loss(entry, parse_time(record.events[0].at))
        yield entry | {"loss": loss | {"verdict": str(compare_bounds(loss, entry["rpo_s"]))}}


def _bound_loss(entry: Entry, began: float) -> dict[str, Any]:
    """Return the span of the writes that may be lost, and the bounds of its length. None is unknown."""
    loss: dict[str, Any] = dict.fromkeys(("from", "until", "low_s", "high_s"))
    if entry["started"] and entry["action"] in LOSSLESS_ACTIONS:  # the disks were copied after the server had stopped
        return loss | {"low_s": 0.0, "high_s": 0.0}
    if not entry["started"] or entry["action"] == "give-up":
        return loss
    kept, ran = parse_time(entry["kept_until"]), parse_time(entry["ran_at"]) if entry["ran_at"] else 0.0
    off = None
    if entry["recorded_at"]:  # a failover is recorded only after its source is fenced
        off = parse_time(entry["recorded_at"]) + ROUNDING_S
    elif entry["fenced_at"]:
        off = parse_time(entry["fenced_at"])
    elif entry["attested"] and (signed := parse_time(entry["attested"]["signed_at"]) + ROUNDING_S) >= ran:
        off = signed  # a point of the running server that is newer than the attestation refutes it
    loss |= {"from": format_time(kept), "low_s": round(max(0.0, ran - kept), 3)}
    if off is None:
        return loss
    until = max(off, kept, ran, began if entry["had_copy"] else 0.0)
    return loss | {"until": format_time(until), "high_s": round(until - kept, 3)}


def _judge_end(ended: Event | None) -> RuleResult:
    if not ended:
        return RuleResult(Verdict.UNKNOWN, Text("it was interrupted or is still running", "已被中断或仍在进行"))
    if error := ended.data.get("error"):
        return RuleResult(Verdict.FAIL, Text(error["en"], error["zh"]))
    return RuleResult(Verdict.PASS, Text("finished", "已结束"))


def _judge_servers(record: RunRecord, servers: Sequence[Entry]) -> dict[str, RuleResult]:
    if record.facts["scenario"] == "fence":
        return {}
    refused = len(record.facts.get("refused", ()))
    started, total = sum(bool(one["started"]) for one in servers), len(servers) + refused
    start = Verdict.FAIL if refused else Verdict.PASS if started == total else Verdict.UNKNOWN
    loss = combine_verdicts(Verdict(one["loss"]["verdict"]) for one in servers)
    names = abbreviate_names(one["name"] for one in servers if one["loss"]["verdict"] == loss)
    found = {
        Verdict.PASS: Text("met for all that were started", "已启动的服务器均达到"),
        Verdict.FAIL: Text(f"missed for {names.en}", f"{names.zh} 未达到"),
        Verdict.UNKNOWN: Text(f"unknown for {names.en}", f"{names.zh} 无法确定是否达到"),
    }
    return {
        "W02": RuleResult(start, Text(f"{started} of {total} were started", f"共 {total} 台，已启动 {started} 台")),
        "W03": RuleResult(loss, found[loss]),
    }


def list_sections(report: Entry) -> Iterator[tuple[Text, list[tuple[Text, Text]]]]:
    """Yield a title with labelled findings for the run and for each server. The page and the terminal share them."""
    rows = [(Text("decision", "决策"), describe_decision(one)) for one in report["decisions"]]
    rows += [(Text("not recovered", "未恢复"), Text(**one)) for one in report["refused"]]
    for route in report["routes"]:
        text = " ".join((route["cidr"], "→", route["site"], *route["via"]))
        rows.append((Text("route to be moved", "须迁移的路由"), Text(text, text)))
    yield TITLES[report["scenario"]], [*rows, (Text("not measured", "未测量"), _NOT_MEASURED)]
    for entry in report["whole_servers"]:
        yield Text(entry["name"], entry["name"]), list(_list_findings(entry))


def _list_findings(entry: Entry) -> Iterator[tuple[Text, Text]]:
    yield Text("fencing", "隔离"), _describe_fencing(entry)
    if entry["action"] == "fence":
        return
    if entry.get("point"):
        point = f"{format_utc(entry['taken'])} ({entry['point']})"
        yield Text("recovery point", "恢复点"), Text(point, point)
        yield Text("test boot", "启动测试"), _TESTS[entry["tested"]]
    yield Text("data loss", "数据丢失"), _describe_loss(entry)
    text = Text("not recorded", "没有记录")
    if started := entry["started"]:
        server, at, seconds = started["id"], format_utc(started["at"], rounds_up=True), f"{started['seconds']:.1f}"
        text = Text(
            f"{server} by {at}, {seconds} s after this run began",
            f"{server}，不晚于 {at}，即本次执行开始后 {seconds} 秒",
        )
    yield Text("started by Nova", "Nova 启动"), text


def _describe_fencing(entry: Entry) -> Text:
    texts = []
    if entry.get("recorded_at"):
        at = format_utc(entry["recorded_at"])
        texts.append(
            Text(
                f"an earlier run recorded this failover at {at}, and its report has any signatures",
                f"先前的一次执行已于 {at} 记录本次切换，签名（如有）见其报告",
            )
        )
    if entry["fenced_at"]:
        at = format_utc(entry["fenced_at"], rounds_up=True)
        texts.append(Text(f"Nova confirmed by {at} that the old server is off", f"Nova 不晚于 {at} 确认原服务器已关机"))
    elif attested := entry["attested"]:
        who, site = attested["who"], entry["site"]
        texts.append(
            Text(
                f"not confirmed by Nova; {who} attested that {site} is off", f"未经 Nova 确认；{who} 确认 {site} 已断电"
            )
        )
    return join_texts(*texts) if texts else Text("not recorded in this run", "本次执行没有记录")


def _describe_loss(entry: Entry) -> Text:
    loss, rpo = entry["loss"], Text(f"RPO {entry['rpo_s']} s", f"RPO {entry['rpo_s']} 秒")
    if loss["from"]:
        span, length = describe_span(loss), describe_duration(loss)
        text = Text(f"writes{span.en} may be lost: {length.en} of them", f"{span.zh}写入可能丢失，时长 {length.zh}")
    elif loss["high_s"] == 0:
        text = Text("none: it was stopped before its disks were copied", "无：关机之后才复制其磁盘")
    elif entry["started"]:
        text = Text("unknown: no copy was left whose writes could come back", "未知：副本已不存在，无法迁回其写入")
    else:
        text = Text("unknown: its start is not recorded", "未知：没有其启动记录")
    return join_texts(text, rpo)
