"""`govcloud report`: show drill reports, export them as metrics and verify that their evidence is unmodified."""

import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.drill.applications import build_application_tables
from commands.drill.summary import print_incident
from govcloud.console import Console, Table
from govcloud.errors import AnswerNo, GovcloudError, InputInvalid, OutsideFailed
from govcloud.text import NOTHING, Text
from govcloud.times import parse_time_zone
from govcloud.wrapping import MAX_WIDTH
from topology.language.labels import VERDICTS

if TYPE_CHECKING:
    from dr_drills.evidence.journal.verify import JournalFinding
    from dr_drills.evidence.report.reassessment import Reassessment

_EXIT_CODES = {"pass": 0, "fail": 1, "unknown": 5}
_RULE_COLUMNS = (Text("rule", "规则"), Text("verdict", "判定"), Text("requirement", "要求"), Text("finding", "依据"))
_STEP_COLUMNS = (
    Text("step", "步骤"),
    Text("target", "对象"),
    Text("predicted s", "预测（秒）"),
    Text("measured s", "实测（秒）"),
    Text("budget s", "预算（秒）"),
    Text("result", "结果"),
)
_DIVERGED_COLUMNS = (Text("service", "服务"), Text("writes after the timelines diverged", "时间线分叉之后的写入"))
_OUTAGE_COLUMNS = (
    Text("client", "客户端"),
    Text("service", "服务"),
    Text("longest outage s", "最长中断（秒）"),
    Text("bounds s", "上下界（秒）"),
    Text("total s", "合计（秒）"),
)
_REASSESSMENT_COLUMNS = (
    Text("item", "项目"),
    Text("stored", "原报告"),
    Text("today", "现行规则"),
    Text("reason", "原因"),
)
_FINDING_COLUMNS = (Text("rule", "规则"), Text("verdict", "判定"), Text("line", "行"), Text("problem", "问题"))


@dataclass(frozen=True)
class ShowReportResult:
    """The result of `report show`: the JSON report of one drill or restore run."""

    report: Mapping[str, Any]

    @property
    def exit_code(self) -> int:
        """The exit code for the report's verdict: 0 for pass, 1 for fail, 5 for unknown."""
        return _EXIT_CODES[self.report["verdict"]]

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return ()

    def document(self) -> dict[str, Any]:
        return dict(self.report)


@dataclass(frozen=True)
class VerifyEvidenceResult:
    """The result of `report verify`: the integrity findings for the evidence at `path`."""

    path: Path
    findings: tuple[JournalFinding, ...]
    reassessments: tuple[Reassessment, ...] = ()

    @property
    def exit_code(self) -> int:
        """The exit code: 0 if the evidence is intact, 1 if it was modified, 5 if that cannot be determined."""
        verdicts = {str(finding.verdict) for finding in self.findings}
        return 1 if "fail" in verdicts else 5 if verdicts else 0

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        if self.exit_code == 1:
            what = Text("the evidence was modified after it was written", "证据在写入后被改动过")
            return (AnswerNo(what, code="evidence-modified", where=str(self.path)),)
        if self.exit_code:
            what = Text("cannot verify that the evidence is complete", "无法确认证据是否完整")
            fix = Text(
                "compare with an off-site copy of the journal's last hash: "
                "--head FILE, --head-from etcd or --head-from ADDRESS",
                "请与他处留存的链头比对：--head FILE、--head-from etcd 或 --head-from 地址",
            )
            return (OutsideFailed(what, code="evidence-unverifiable", where=str(self.path), fix=fix),)
        return ()

    def document(self) -> dict[str, Any]:
        return {
            "ok": not self.exit_code,
            "path": str(self.path),
            "findings": [finding.document() for finding in self.findings],
            "judged_differently": [one.document() for one in self.reassessments],
        }


def show_report(console: Console, run: str, html: Path | None) -> int:
    """Regenerate a drill or restore report from its journal and print it. With `html`, also write it as HTML there."""
    from dr_drills.evidence.journal.heads import write_text_atomically
    from dr_drills.evidence.report.files import REPORT_HTML, derive_report
    from dr_drills.evidence.report.page import render_report_html

    folder = find_run_folder(run)
    shown = ShowReportResult(derive_report(folder))
    console.find_time_zone = lambda: parse_time_zone(shown.report.get("time_zone"))
    if html:
        write_text_atomically(html, render_report_html(shown.report))
    code = console.print_report(shown, report_tables)
    if "incident" in shown.report:
        print_incident(console, shown.report)
    page = html or folder / REPORT_HTML
    if page.is_file():
        console.note(Text(f"HTML report: {page}", f"报告页面：{page}"))
    return code


def verify_evidence(
    console: Console, path: Path, head: Path | None, head_from: str | None = None, supervisor: Path | None = None
) -> int:
    """Verify that a drill's evidence (its directory or journal file) is unmodified, and print any problems.

    `head` (a file) and `head_from` (etcd or an address) supply off-site copies of the journal head, which is the hash
    of the last event. These copies reveal a truncated or replaced journal.
    """
    from dr_drills.drills.remote_journals import fetch_journal_heads
    from dr_drills.evidence.journal.file import HEAD
    from dr_drills.evidence.report.files import verify_run
    from dr_drills.evidence.report.reassessment import list_reassessments

    kept = fetch_journal_heads(path, head_from, console.note) if head_from else ()
    findings = verify_run(path, head, kept, _read_key_fingerprint(supervisor) if supervisor else "")
    lacks_only_off_site_head = {one.rule for one in findings} == {"V08"} and (path / HEAD).is_file()
    if not findings:
        console.say(Text(f"{path}: complete and unmodified", f"{path}：完整且未被改动"))
    elif lacks_only_off_site_head:
        console.say(Text(f"{path}: all files match the journal", f"{path}：所有文件均与日志一致"))
    is_consistent = not findings or lacks_only_off_site_head
    checked = VerifyEvidenceResult(path, findings, list_reassessments(path) if is_consistent else ())
    return console.print_report(checked, finding_tables)


def _read_key_fingerprint(path: Path) -> str:
    from dr_drills.evidence.approvals.signing import compute_fingerprint

    found = compute_fingerprint(path.read_text(encoding="utf-8", errors="replace"))
    if found is None:
        raise InputInvalid(
            Text("the file is not an OpenSSH public key", "该文件不是 OpenSSH 公钥"),
            code="supervisor-key-invalid",
            where=str(path),
        )
    return found


def find_run_folder(run: str) -> Path:
    """Return the directory of a drill or restore run, given its path or ID. Raise InputInvalid unless one matches."""
    from dr_drills.evidence.report.history import DRILLS_FOLDER, RESTORES_FOLDER, SERVER_RUNS_FOLDER
    from govcloud.home import get_state_directory, get_state_root, list_local_clouds

    named = Path(run)
    if named.is_dir():
        return named
    homes = (get_state_directory(cloud, os.environ) for cloud in list_local_clouds(get_state_root(os.environ)))
    kinds = (DRILLS_FOLDER, RESTORES_FOLDER, SERVER_RUNS_FOLDER)
    folders = (home.folder / kind / run for home in homes for kind in kinds)
    found = [folder for folder in folders if named.name == run and folder.is_dir()]
    if len(found) != 1:
        raise InputInvalid(
            Text("run not found: no drill or restore on this machine has this ID", "找不到这次演练")
            if not found
            else Text("several clouds have a run with this ID", "多个云有同名演练"),
            code="run-not-identified",
            where=run,
            fix=Text("pass the path of the run's directory", "请给出该演练的目录"),
        )
    return found[0]


def report_tables(shown: ShowReportResult) -> Iterator[Table]:
    """Yield the table of pass/fail rules with their results and, for a drill, the tables of steps and outages."""
    from dr_drills.evidence.report.whole_servers import list_sections

    report = shown.report
    title = Text(f"{report['run']}: {report['verdict']}", f"{report['run']}：{VERDICTS[report['verdict']].zh}")
    rows = report["reasons"]
    yield Table(
        _RULE_COLUMNS,
        tuple((r["rule"], VERDICTS[r["verdict"]], Text(**r["reason"]), Text(r["en"], r["zh"])) for r in rows),
        title,
    )
    if "restore" in report:
        return
    if "whole_servers" in report:
        yield from (Table((NOTHING, name), tuple(found), max_width=MAX_WIDTH) for name, found in list_sections(report))
        return
    if "incident" in report:  # Its test clients started after the failure.
        yield Table(_STEP_COLUMNS, tuple(_step_row(row) for row in report["steps"]))
        return
    yield from build_application_tables(report.get("applications", ()))
    yield Table(_STEP_COLUMNS, tuple(_step_row(row) for row in report["steps"]))
    if "saved" in report:
        yield Table(
            _DIVERGED_COLUMNS, tuple((str(row["service"]), Text(row["en"], row["zh"])) for row in report["saved"])
        )
    yield Table(_OUTAGE_COLUMNS, tuple(map(_build_outage_row, report["outages"])))


def finding_tables(checked: VerifyEvidenceResult) -> Iterator[Table]:
    """Yield the table of integrity problems that `report verify` found, and that of what today's rules change."""
    yield Table(
        _FINDING_COLUMNS,
        tuple((f.rule, VERDICTS[str(f.verdict)], str(f.line or "-"), f.message) for f in checked.findings),
    )
    if checked.reassessments:
        yield Table(
            _REASSESSMENT_COLUMNS,
            tuple(
                (one.subject, _format_result(one.stored), _format_result(one.current), one.reason)
                for one in checked.reassessments
            ),
            Text("today's rules judge this run differently", "现行规则对本次执行的判定有所不同"),
        )


def _format_result(value: str | float | None) -> Text | str:
    if isinstance(value, str):
        return VERDICTS[value]
    return "-" if value is None else f"{value:.2f} s"


def _build_outage_row(outage: Mapping[str, Any]) -> tuple[str, ...]:
    from dr_drills.evidence.report.bounds import summarize_outages

    summary = summarize_outages(outage) or {}
    longest, low, high, total = (_format_number(summary[name]) for name in ("seconds", "low_s", "high_s", "total_s"))
    return str(outage["client"]), str(outage["service"]), longest, f"{low} - {high}", total


def _step_row(row: Mapping[str, Any]) -> tuple[str, ...]:
    times = (_format_number(row[name]) for name in ("predicted_s", "measured_s", "budget_s"))
    return str(row["rule"]), str(row["target"]), *times, str(row["answer"] or "-")


def _format_number(value: float | None) -> str:
    return "-" if value is None else f"{value:.2f}"


def print_metrics(console: Console, path: Path) -> None:
    from dr_drills.evidence.report.metrics import render_report_metrics
    from govcloud.home import get_state_directory
    from topology.load import load_cloud

    text = render_report_metrics(get_state_directory(load_cloud(path).name, os.environ))
    if console.as_json:
        console.print_document({"ok": True, "exit_code": 0, "metrics": text})
    else:
        console.print_json_text(text)
