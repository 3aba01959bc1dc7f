"""Writes the report files of a run next to its journal, and verifies them against that journal."""

import hashlib
import html
import json
import operator
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind, encode_events
from dr_drills.evidence.journal.file import HEAD
from dr_drills.evidence.journal.heads import read_head, write_json_atomically, write_text_atomically
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.verify import JournalFinding, JournalHead, read_intact_prefix, verify_journal
from dr_drills.evidence.report import restores, whole_servers
from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.page import render_report_html
from dr_drills.evidence.report.record import FIRST_REVISION, RULES_REVISION, RunRecord
from dr_drills.evidence.report.signatures import verify_approval_signatures
from dr_drills.evidence.report.words import VERDICTS
from dr_drills.workloads.attempt_log import (
    APPLICATION_ATTEMPTS_FILE,
    ATTEMPTS_FILE,
    OBJECT_ATTEMPTS_FILE,
    read_attempt_log,
)
from dr_drills.workloads.attempts import Attempt
from govcloud.errors import InputInvalid
from govcloud.text import Text, make_printable
from govcloud.times import parse_time_zone
from health.verdicts import Verdict

REPORT_JSON, REPORT_HTML = "report.json", "report.html"
DIGEST_KEYS = {
    ATTEMPTS_FILE: "attempts_sha256",
    OBJECT_ATTEMPTS_FILE: "objects_sha256",
    APPLICATION_ATTEMPTS_FILE: "applications_sha256",
}
"""For each log of test requests, the field of the journal's `measured` event that holds the log's SHA-256."""
LAST_CODE_WITHOUT_REVISION = "7a829b7962df8467cdeeb0b5d33bcb3cb58948b11a41c7f0767a1e6f0217a962"
"""The `made_by` of the code that defines the first revision of the rules. Earlier code may have judged differently."""
COPIED_KEYS = frozenset(
    {"run", "cloud", "scenario", "operator", "began", "ended", "expect", "whole", "outages", "ledger", "watcher"}
)
"""The keys of report.json that every version has copied unchanged from the journal."""
MAX_NAMED_DIFFERENCES = 5
_NUMBER = re.compile(r"\d+(?:\.\d+)?")
_TIME = re.compile(r"(?:(\d{4}-\d\d-\d\d)[ T])?(\d\d:\d\d:\d\d)(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)?")
_WORD = re.compile(r"\w+(?:\.\w+)*")
_TRANSLATED_TEXT = re.compile(r'<span class="(?:zh|en)"[^>]*>(.*?)</span>', re.DOTALL)
_LAYOUT = re.compile(r"<(style|svg|nav|h2)\b.*?</\1>", re.DOTALL)
_TAG = re.compile(r"<[^>]*>")
_VERDICT_LABELS = frozenset(label for text in VERDICTS.values() for label in text)
_EARLIER_ZONES = ("UTC", "UTC+08:00")
"""The time zones of the pages whose run recorded none."""


def derive_report(
    folder: Path, copies: Iterable[str] = (), head: JournalHead | None = None, revision: int = RULES_REVISION
) -> dict[str, Any]:
    """Build the JSON report of a run from its journal. Raises InputInvalid if there is no journal.

    The journal is checked against the hash of its last event in head.json, or against `head` if that file is missing.
    """
    raw = _read_journal(folder)
    events = read_intact_prefix(raw)
    findings = [
        *verify_journal(raw, read_head(folder / HEAD) or head),
        *_verify_attempt_logs(folder, events),
        *verify_approval_signatures(events),
    ]
    if restores.is_restore(events):
        document = restores.build_restore_report(events, findings, copies)
    elif whole_servers.is_server_run(events):
        document = whole_servers.build_server_report(events, findings, copies)
    else:
        application_attempts = read_run_attempts(folder, APPLICATION_ATTEMPTS_FILE)
        document = build_drill_report(
            events, findings, read_run_attempts(folder), copies, application_attempts, revision
        )
    return {**document, "made_by": compute_report_code_digest()}


def write_report(folder: Path, copies: Iterable[str] = ()) -> dict[str, Any]:
    """Write report.json and report.html into a run's directory, each atomically, and return the report."""
    document = derive_report(folder, copies)
    write_json_atomically(folder / REPORT_JSON, document)
    write_text_atomically(folder / REPORT_HTML, render_report_html(document))
    return document


def verify_run(
    path: Path, head: Path | None = None, remote_heads: Iterable[JournalHead] = (), supervisor: str = ""
) -> tuple[JournalFinding, ...]:
    """Verify a drill's evidence (its directory, or a single journal file) offline and return the problems found.

    A journal head is the number and hash of the last event. Only heads stored elsewhere (the file `head`, and
    `remote_heads`) prove that the journal is complete, because anyone who can write the journal can also write the head
    next to it. `supervisor` is the fingerprint of the key that must have signed the list of approvers. Raises
    InputInvalid if the journal or the head is malformed.
    """
    folder = path if path.is_dir() else path.parent
    raw = _read_journal(path)
    events = read_intact_prefix(raw)
    outside = (*_read_external_head(head, folder), *remote_heads)
    heads = (*outside, *filter(None, [read_head(folder / HEAD)]))
    found = dict.fromkeys(
        finding for one in heads for finding in _explain_head_findings(folder, events, verify_journal(raw, one), one)
    )
    if not outside:
        found.update(dict.fromkeys(verify_journal(raw, None)))
    found.update(dict.fromkeys(verify_approval_signatures(events, supervisor)))
    if path.is_dir():
        found.update(dict.fromkeys(_verify_attempt_logs(folder, events)))
        if heads and not any(finding.verdict is Verdict.FAIL for finding in found):
            found.update(dict.fromkeys(_verify_report_files(folder, heads[-1], RunRecord(events))))
    return tuple(found)


def derive_stored_report(folder: Path) -> dict[str, Any]:
    """Build a run's report from its journal, under the rules of the stored one if that can be read."""
    record = RunRecord(read_intact_prefix(_read_journal(folder)))
    try:
        stored = json.loads((folder / REPORT_JSON).read_bytes())
        copies, revision = _list_head_copies(stored), _choose_revision(stored, record)
    except OSError, ValueError, TypeError, KeyError, RecursionError:
        return derive_report(folder)
    return derive_report(folder, copies, revision=revision)


def _read_external_head(head: Path | None, folder: Path) -> tuple[JournalHead, ...]:
    """Read an off-site copy of the journal head (the last event's hash) from a file.

    The head.json next to the journal is ignored, because anyone who can edit the journal can edit that file too.
    """
    if head is None:
        return ()
    if (found := read_head(head)) is None:
        raise InputInvalid(
            Text("the file given with --head does not exist", "链头文件不存在"),
            code="journal-head-missing",
            where=str(head),
        )
    return () if head.resolve() == (folder / HEAD).resolve() else (found,)


def _explain_head_findings(
    folder: Path, events: Sequence[Event], found: Iterable[JournalFinding], head: JournalHead
) -> Iterator[JournalFinding]:
    """Yield the findings from comparing a journal with a saved head (the hash of what was then its last event).

    If the head names an event that was discarded when the run resumed, the mismatch gets the verdict unknown, not fail.
    """
    for finding in found:
        if finding.rule in {"V06", "V07"} and (name := _find_set_aside_file(folder, events, head)):
            what = f"event {head.seq} was set aside when the run resumed elsewhere: {name}"
            yield JournalFinding(
                "V15", Verdict.UNKNOWN, 0, Text(what, f"第 {head.seq} 号事件在他处接续时被搁置：{name}")
            )
        else:
            yield finding


def _find_set_aside_file(folder: Path, events: Sequence[Event], head: JournalHead) -> str:
    """Return the name of the file that holds the event `head` refers to, if a resume discarded that event; else ""."""
    for recorded in (event.data.get("set_aside") for event in events):
        after, name = (recorded.get("after"), str(recorded.get("file"))) if isinstance(recorded, dict) else (None, "")
        file = folder / Path(name).name
        if not isinstance(after, int) or not -1 <= after < len(events) or not file.is_file():
            continue
        whole = read_intact_prefix(encode_events(events[: after + 1]) + file.read_bytes())
        if head.seq < len(whole) and whole[head.seq].digest == head.digest:
            return file.name
    return ""


def read_run_attempts(folder: Path, name: str = ATTEMPTS_FILE) -> tuple[Attempt, ...]:
    """Read a run's client attempts, if it logged any. Raises GovcloudError if the log is damaged."""
    return read_attempt_log(folder / name) if (folder / name).is_file() else ()


@cache
def compute_report_code_digest() -> str:
    """Return a digest of the report code, which shows whether a stored report was written by this version."""
    files = sorted(f for f in Path(__file__).parent.rglob("*") if f.suffix in {".py", ".html", ".css", ".svg"})
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()


def _read_journal(path: Path) -> bytes:
    file = path / JOURNAL if path.is_dir() else path
    if not file.is_file():
        raise InputInvalid(
            Text("no journal was found at this path", "此处没有执行日志"),
            code="journal-missing",
            where=str(path),
            fix=Text("pass the directory of a run, or its journal file", "请给出演练目录或其日志文件"),
        )
    return file.read_bytes()


def _verify_attempt_logs(folder: Path, events: tuple[Event, ...]) -> Iterator[JournalFinding]:
    """Compare each attempt log with the digest that the journal recorded for it, if any."""
    for name, key in DIGEST_KEYS.items():
        recorded, file = [e.data[key] for e in events if e.kind == EventKind.MEASURED and key in e.data], folder / name
        if recorded and (not file.is_file() or hashlib.sha256(file.read_bytes()).hexdigest() != recorded[-1]):
            yield _build_failure(
                "V10", f"{name} is missing or was changed after the drill was measured", f"{name} 不是测量所用的记录"
            )


def _list_head_copies(document: Mapping[str, Any]) -> list[str]:
    return [str(name) for name in document["chain"]["copies"]]


def _choose_revision(document: Mapping[str, Any], record: RunRecord) -> int:
    """A report cannot claim older, more lenient rules than those under which its run began."""
    claimed = operator.index(document.get("rules_revision", FIRST_REVISION))
    return min(RULES_REVISION, max(claimed, int(record.facts.get("rules_revision", FIRST_REVISION))))


def _verify_report_files(folder: Path, head: JournalHead, record: RunRecord) -> Iterator[JournalFinding]:
    if not (folder / REPORT_JSON).is_file():
        return
    try:
        document = json.loads((folder / REPORT_JSON).read_text(encoding="utf-8"))
        copies, revision = _list_head_copies(document), _choose_revision(document, record)
        page = (folder / REPORT_HTML).read_text(encoding="utf-8") if (folder / REPORT_HTML).is_file() else None
    except ValueError, TypeError, KeyError, RecursionError:
        yield _build_failure(
            "V11", f"{REPORT_JSON} or {REPORT_HTML} cannot be read", f"{REPORT_JSON} 或 {REPORT_HTML} 无法读取"
        )
        return
    if document.get("made_by", compute_report_code_digest()) != compute_report_code_digest():
        yield from _compare_across_versions(document, derive_report(folder, copies, head, revision), page, record)
        return
    derived = derive_report(folder, copies, head)
    if {**document, "made_by": derived["made_by"]} != derived:
        yield _build_failure("V11", f"{REPORT_JSON} does not match the journal", f"{REPORT_JSON} 与日志不符")
    if page is not None and page != render_report_html(derived):
        yield _build_failure("V12", f"{REPORT_HTML} does not match the journal", f"{REPORT_HTML} 与日志不符")


def _compare_across_versions(
    document: Mapping[str, Any], derived: Mapping[str, Any], page: str | None, record: RunRecord
) -> Iterator[JournalFinding]:
    """Compare a report of another govcloud version with the one that its revision of the rules gives.

    A difference is unknown rather than a failure only if that version's rules are not known and could explain it.
    """
    if keys := list_different_facts(document, derived):
        rule, name, named = "V11", REPORT_JSON, keys
    elif page is not None and (named := list_unsupported_facts(page, derived)):
        rule, name = "V12", REPORT_HTML
    else:
        return
    where = make_printable(", ".join(named[:MAX_NAMED_DIFFERENCES]))
    en, zh = f"{name} does not match the journal at {where}", f"{name} 与日志不符：{where}"
    verdicts = (derived["verdict"], record.ended.data.get("verdict") if record.ended else None)
    if (
        document["made_by"] == LAST_CODE_WITHOUT_REVISION
        or ("rules_revision" in derived and document.get("rules_revision", FIRST_REVISION) <= RULES_REVISION)
        or document.get("verdict") not in verdicts
        or any(key.partition(".")[0] in COPIED_KEYS for key in keys)
    ):
        yield _build_failure(rule, en, zh)
    else:
        en = f"{en}; it was edited, or the version that wrote it had other rules. `report show` regenerates it"
        zh = f"{zh}；该文件被改动过，或生成它的版本规则不同。可用 `report show` 重新生成"
        yield JournalFinding(rule, Verdict.UNKNOWN, 0, Text(en, zh))


def _build_failure(rule: str, en: str, zh: str) -> JournalFinding:
    return JournalFinding(rule, Verdict.FAIL, 0, Text(en, zh))


def list_different_facts(stored: Mapping[str, Any], derived: Mapping[str, Any]) -> list[str]:
    """Return the keys, such as `ledger.lost`, at which two report.json documents differ in more than wording.

    Versions differ in wording and markup, so only the facts are compared: all data, every verdict, and the numbers
    inside the sentences.
    """
    try:
        return list(_find_differences(_extract_facts(stored), _extract_facts(derived), ()))
    except KeyError, TypeError:
        return ["reasons or chain"]


def list_unsupported_facts(page: str, document: Mapping[str, Any]) -> list[str]:
    """Return the verdicts, figures, times and names that a page shows more often than the report's data account for."""
    supported: Counter[str] = Counter()
    for zone in [document["time_zone"]] if "time_zone" in document else _EARLIER_ZONES:
        supported |= _count_facts(render_report_html(document, parse_time_zone(zone)))
    return list(_count_facts(page) - supported)


def _find_differences(stored: object, derived: object, path: tuple[str, ...]) -> Iterator[str]:
    """An absent key equals null, because later versions add keys for which older journals have no value."""
    if isinstance(stored, list) and isinstance(derived, list) and len(stored) == len(derived):
        stored, derived = dict(enumerate(stored)), dict(enumerate(derived))
    if isinstance(stored, dict) and isinstance(derived, dict):
        for key in {**derived, **stored}:
            yield from _find_differences(stored.get(key), derived.get(key), (*path, str(key)))
    elif stored != derived:
        yield ".".join(path)


def _extract_facts(report: Mapping[str, Any]) -> dict[str, Any]:
    """Return a report's facts: each generated sentence is reduced to the numbers in it. Journal text is kept."""
    reasons = [
        {**reason, "reason": None, "en": _extract_numbers(reason["en"]), "zh": _extract_numbers(reason["zh"])}
        for reason in report["reasons"]
    ]
    findings = [{**finding, "message": None} for finding in report["chain"]["findings"]]
    return {**report, "made_by": None, "reasons": reasons, "chain": {**report["chain"], "findings": findings}}


def _count_facts(page: str) -> Counter[str]:
    def keep_facts(found: re.Match[str]) -> str:
        return f" {found[1] if found[1] in _VERDICT_LABELS else _extract_numbers(html.unescape(found[1]))} "

    page = _LAYOUT.sub(" ", page)
    times = [" ".join(parts).strip() for parts in _TIME.findall(page)]
    text = _TAG.sub(" ", _TRANSLATED_TEXT.sub(keep_facts, _TIME.sub(" ", page)))
    return Counter([*times, *_WORD.findall(html.unescape(text))])


def _extract_numbers(text: str) -> str:
    return " ".join(sorted(_NUMBER.findall(text)))
