"""The report of a run beside its journal: made from what lies in the run's folder, and checked against it."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind, encode_events
from dr_drills.evidence.journal.file import HEAD, JOURNAL
from dr_drills.evidence.journal.heads import read_head, write_json_atomically, write_text_atomically
from dr_drills.evidence.journal.verify import JournalFinding, JournalHead, read_intact_prefix, verify_journal
from dr_drills.evidence.report import restores, signatures
from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.page import render_report_html
from dr_drills.evidence.report.signatures import verify_approval_signatures
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE, OBJECT_ATTEMPTS_FILE, read_attempt_log
from dr_drills.workloads.attempts import Attempt
from govcloud.errors import InputInvalid
from govcloud.text import Text
from health.verdicts import Verdict

DOCUMENT, PAGE = "report.json", "report.html"
REASONS: dict[str, Text] = {
    "V10": Text("The clients' attempts are those that were measured.", "客户端尝试记录与测量时一致。"),
    "V11": Text("report.json says what the journal says.", "report.json 与日志一致。"),
    "V12": Text("report.html shows what report.json says.", "report.html 与 report.json 一致。"),
    **signatures.REASONS,
    "V15": Text("Nothing that was kept elsewhere was set aside here.", "异地留存的事件在此均未被搁置。"),
}


def document_of(folder: Path, copies: Iterable[str] = (), head: JournalHead | None = None) -> dict[str, Any]:
    """Return the report of a run's folder as its journal gives it now, `head` in place of one that is not beside it.

    Raises InputInvalid where there is no journal.
    """
    raw = _journal(folder)
    events = read_intact_prefix(raw)
    findings = [
        *verify_journal(raw, read_head(folder / HEAD) or head),
        *_attempt_findings(folder, events),
        *verify_approval_signatures(events),
    ]
    if restores.is_restore(events):
        document = restores.build_restore_report(events, findings, copies)
    else:
        document = build_drill_report(events, findings, attempts_of(folder), copies)
    return {**document, "made_by": made_by()}


def write_report(folder: Path, copies: Iterable[str] = ()) -> dict[str, Any]:
    """Write report.json and report.html into a run's folder, each whole or not at all; return the document."""
    document = document_of(folder, copies)
    write_json_atomically(folder / DOCUMENT, document)
    write_text_atomically(folder / PAGE, render_report_html(document))
    return document


def audit(
    path: Path, head: Path | None = None, kept: Iterable[JournalHead] = (), supervisor: str = ""
) -> tuple[JournalFinding, ...]:
    """Return what speaks against a run's folder, or a journal alone; offline.

    Only `head`, a copy from elsewhere, and `kept`, heads of other places, vouch for the journal: who can write it can
    write the head beside it. `supervisor` is the fingerprint of the key that has to have signed the list of approvers.
    Raises InputInvalid for what is no journal or no head.
    """
    folder = path if path.is_dir() else path.parent
    raw = _journal(path)
    events = read_intact_prefix(raw)
    outside = (*_given(head, folder), *kept)
    heads = (*outside, *filter(None, [read_head(folder / HEAD)]))
    found = dict.fromkeys(
        finding for one in heads for finding in _against(folder, events, verify_journal(raw, one), one)
    )
    if not outside:
        found.update(dict.fromkeys(verify_journal(raw, None)))
    found.update(dict.fromkeys(verify_approval_signatures(events, supervisor)))
    if path.is_dir():
        found.update(dict.fromkeys(_attempt_findings(folder, events)))
        if heads and not any(finding.verdict is Verdict.FAIL for finding in found):
            found.update(dict.fromkeys(_report_findings(folder, heads[-1])))
    return tuple(found)


def _given(head: Path | None, folder: Path) -> tuple[JournalHead, ...]:
    """Return the head in a file; none for the very one beside the journal."""
    if head is None:
        return ()
    if (found := read_head(head)) is None:
        raise InputInvalid(Text("there is no such file", "文件不存在"), where=str(head))
    return () if head.resolve() == (folder / HEAD).resolve() else (found,)


def _against(
    folder: Path, events: Sequence[Event], found: Iterable[JournalFinding], head: JournalHead
) -> Iterator[JournalFinding]:
    """Yield what a head says against a journal; events that another controller's outranked are told, not accused."""
    for finding in found:
        if finding.rule in {"V06", "V07"} and (name := _aside_with(folder, events, head)):
            what = f"event {head.seq} was set aside when the run went on elsewhere: {name}"
            yield JournalFinding(
                "V15", Verdict.UNKNOWN, 0, Text(what, f"第 {head.seq} 号事件在他处接续时被搁置：{name}")
            )
        else:
            yield finding


def _aside_with(folder: Path, events: Sequence[Event], head: JournalHead) -> str:
    """Return the file with events that were set aside and have a head as they continue the journal; "" for none."""
    for told in (event.data.get("set_aside") for event in events):
        after, name = (told.get("after"), str(told.get("file"))) if isinstance(told, dict) else (None, "")
        file = folder / Path(name).name
        if not isinstance(after, int) or not -1 <= after < len(events) or not file.is_file():
            continue
        whole = read_intact_prefix(encode_events(events[: after + 1]) + file.read_bytes())
        if head.seq < len(whole) and whole[head.seq].digest == head.digest:
            return file.name
    return ""


def attempts_of(folder: Path) -> tuple[Attempt, ...]:
    """Return the attempts in a run's folder, none where there is no record. Raises GovcloudError for a damaged one."""
    return read_attempt_log(folder / ATTEMPTS_FILE) if (folder / ATTEMPTS_FILE).is_file() else ()


@cache
def made_by() -> str:
    """Return the digest of the code that makes reports: another one may well say the same in other words."""
    files = sorted(f for f in Path(__file__).parent.rglob("*") if f.suffix in {".py", ".html", ".css", ".svg"})
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()


def _journal(path: Path) -> bytes:
    file = path / JOURNAL if path.is_dir() else path
    if not file.is_file():
        raise InputInvalid(
            Text("no run has its journal here", "此处没有演练日志"),
            where=str(path),
            fix=Text("name the folder of a run, or its journal", "请给出演练目录或其日志文件"),
        )
    return file.read_bytes()


def _attempt_findings(folder: Path, events: tuple[Event, ...]) -> Iterator[JournalFinding]:
    """Compare the attempts with the digest that was measured with them, where one was."""
    for name, key in ((ATTEMPTS_FILE, "attempts_sha256"), (OBJECT_ATTEMPTS_FILE, "objects_sha256")):
        told, file = [e.data[key] for e in events if e.kind == EventKind.MEASURED and key in e.data], folder / name
        if told and (not file.is_file() or hashlib.sha256(file.read_bytes()).hexdigest() != told[-1]):
            yield _finding("V10", f"{name} is not the one that was measured", f"{name} 不是测量所用的记录")


def _report_findings(folder: Path, head: JournalHead) -> Iterator[JournalFinding]:
    if not (folder / DOCUMENT).is_file():
        return
    try:
        document = json.loads((folder / DOCUMENT).read_text(encoding="utf-8"))
        copies = [str(name) for name in document["chain"]["copies"]]
        page = (folder / PAGE).read_text(encoding="utf-8") if (folder / PAGE).is_file() else None
    except (ValueError, TypeError, KeyError, RecursionError):
        yield _finding("V11", f"{DOCUMENT} or {PAGE} cannot be read", f"{DOCUMENT} 或 {PAGE} 无法读取")
        return
    yield from _compared(document, document_of(folder, copies, head), page)


def _compared(document: Mapping[str, Any], due: Mapping[str, Any], page: str | None) -> Iterator[JournalFinding]:
    says, shows = {**document, "made_by": due["made_by"]} == due, page is None or page == render_report_html(due)
    if not (says and shows) and document.get("made_by", due["made_by"]) != due["made_by"]:
        yield JournalFinding(
            "V11",
            Verdict.UNKNOWN,
            0,
            Text(
                f"{DOCUMENT} was made by another version: `report show` makes it again from the journal",
                f"{DOCUMENT} 由其他版本生成：请用 `report show` 依据日志重新生成",
            ),
        )
        return
    if not says:
        yield _finding("V11", f"{DOCUMENT} does not say what the journal says", f"{DOCUMENT} 与日志不符")
    if not shows:
        yield _finding("V12", f"{PAGE} does not show what the journal says", f"{PAGE} 与日志不符")


def _finding(rule: str, en: str, zh: str) -> JournalFinding:
    return JournalFinding(rule, Verdict.FAIL, 0, Text(en, zh))
