"""Builds the report of a restore or a restore rehearsal from its journal events. No I/O."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.verify import JournalFinding
from dr_drills.evidence.report.assemble import build_chain_section
from dr_drills.evidence.report.rule_result import RuleResult
from govcloud.errors import AnswerNo, InputInvalid, OutcomeUnknown, OutsideFailed
from govcloud.text import Text
from health.verdicts import Verdict, combine_verdicts

REPORT_FORMAT = 1
RULE_DESCRIPTIONS = {
    "B01": Text("The run finished without errors.", "执行完毕且没有错误。"),
    "B02": Text("Every restored table matches the original.", "恢复出的每个表都与原表一致。"),
    "B03": Text("Every change that was started has completed.", "已开始的变更均已完成。"),
    "B04": Text("The journal is complete and unmodified.", "日志完整且未被改动。"),
    "B05": Text("A test file was restored, and every sampled file is intact.", "测试文件已恢复，且抽查的文件均完好。"),
}
FAILING_EXIT_CODES = frozenset({AnswerNo.exit_code, InputInvalid.exit_code, OutsideFailed.exit_code})
"""Exit codes that make a restore's verdict "fail".

A refused or interrupted restore does not show whether the backups are usable, so its verdict is "unknown" instead.
"""
RestoreRuleResult = tuple[str, Verdict, Text]


def is_restore(events: Sequence[Event]) -> bool:
    return bool(events) and "restore" in events[0].data


def get_restore_state(events: Sequence[Event]) -> dict[str, Any]:
    """Return a restore's latest progress from its journal: restored copies, changes, errors and exit code."""
    defaults: dict[str, Any] = {"seconds": None, "plan_sha256": None, "approval": None, "copies": [], "changes": []}
    recorded: dict[str, Any] = next((event.data["state"] for event in reversed(events) if "state" in event.data), {})
    return {**defaults, "exit_code": OutcomeUnknown.exit_code, "errors": [], **recorded}


def build_restore_report(
    events: Sequence[Event], findings: Sequence[JournalFinding], copies: Iterable[str]
) -> dict[str, Any]:
    """Build the JSON report of a restore.

    `findings` are the journal's integrity problems; `copies` are the locations that hold the hash of its last event.
    """
    first, last, state = events[0], events[-1], get_restore_state(events)
    ended = last.at if last.kind == EventKind.RUN_ENDED else None
    results = [
        _check_finished(state, ended),
        *_check_tables(state, first.data["restore"]),
        *_check_files(state, first.data["restore"]),
        *_check_changes(state),
        ("B04", *check_journal(findings)),
    ]
    return {
        "format": REPORT_FORMAT,
        **{name: first.data[name] for name in ("run", "restore", "cloud", "service", "operator", "topology_sha256")},
        **({"time_zone": first.data["time_zone"]} if "time_zone" in first.data else {}),
        "verdict": str(combine_verdicts(verdict for _, verdict, _ in results)),
        "reasons": [
            {"rule": rule, "verdict": str(verdict), "reason": RULE_DESCRIPTIONS[rule]._asdict(), **message._asdict()}
            for rule, verdict, message in results
        ],
        "began": first.at,
        "ended": ended,
        **state,
        "chain": build_chain_section(events, findings, copies),
    }


def _check_finished(state: Mapping[str, Any], ended: str | None) -> RestoreRuleResult:
    if not ended:
        return (
            "B01",
            Verdict.UNKNOWN,
            Text("the run has not finished: it was killed or is still running", "没有结束：已被终止或仍在进行"),
        )
    if errors := state["errors"]:
        verdict = Verdict.FAIL if state["exit_code"] in FAILING_EXIT_CODES else Verdict.UNKNOWN
        return (
            "B01",
            verdict,
            Text("; ".join(error["en"] for error in errors), "；".join(error["zh"] for error in errors)),
        )
    return "B01", Verdict.PASS, Text(f"finished in {state['seconds']:g} s", f"用时 {state['seconds']:g} 秒")


def _check_tables(state: Mapping[str, Any], kind: str) -> Iterator[RestoreRuleResult]:
    """Check that the restored tables have the checksums of the originals.

    Only rehearsals are checked: in a real restore, the live tables are expected to have changed since the restore
    point.
    """
    if kind == "rehearsal":
        tables = [table for copy in state["copies"] for table in copy["tables"]]
        same, repositories = (
            sum(table["state"] == "same" for table in tables),
            len({copy["repository"] for copy in state["copies"]}),
        )
        verdict = Verdict.FAIL if same < len(tables) else Verdict.PASS if tables else Verdict.UNKNOWN
        en = f"{same} of {len(tables)} tables from {repositories} repositories have the same checksum"
        yield "B02", verdict, Text(en, f"取自 {repositories} 个备份库的 {len(tables)} 个表中，{same} 个校验和一致")


def _check_files(state: Mapping[str, Any], kind: str) -> Iterator[RestoreRuleResult]:
    if kind == "rehearsal" and (tests := state.get("files")):
        intact, damaged = (sum(test[key] for test in tests) for key in ("same", "changed"))
        en = f"{len(tests)} test file(s) restored; {intact} of {intact + damaged} files and versions are intact"
        zh = f"已恢复 {len(tests)} 个测试文件；{intact + damaged} 个文件及历史版本中 {intact} 个完好"
        yield "B05", Verdict.FAIL if damaged else Verdict.PASS, Text(en, zh)


def _check_changes(state: Mapping[str, Any]) -> Iterator[RestoreRuleResult]:
    if begun := [change["state"] for change in state["changes"] if change["state"] != "not-done"]:
        done = begun.count("done")
        verdict = Verdict.PASS if done == len(begun) else Verdict.UNKNOWN
        yield "B03", verdict, Text(f"{done} of {len(begun)} changes completed", f"{len(begun)} 项中已完成 {done} 项")


def check_journal(findings: Sequence[JournalFinding]) -> RuleResult:
    first = min(findings, key=lambda finding: finding.verdict is not Verdict.FAIL, default=None)
    if first:
        return RuleResult(first.verdict, first.message)
    return RuleResult(Verdict.PASS, Text("no problems found", "未发现问题"))
