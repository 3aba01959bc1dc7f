"""Verifies a journal's integrity: detects events that were changed, removed, reordered, added or replaced."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from dr_drills.evidence.journal.event import GENESIS_DIGEST, Event, EventKind, parse_event
from govcloud.text import Text
from health.verdicts import Verdict


@dataclass(frozen=True)
class JournalHead:
    """The sequence number and digest of a journal's last event. An off-site copy exposes truncation or replacement."""

    run: str
    seq: int
    digest: str
    at: str

    def document(self) -> dict[str, Any]:
        return {"run": self.run, "seq": self.seq, "digest": self.digest, "at": self.at}


@dataclass(frozen=True)
class JournalFinding:
    """An integrity problem in a journal. `line` counts from 1; 0 means the whole journal."""

    rule: str
    verdict: Verdict
    line: int
    message: Text

    def document(self) -> dict[str, Any]:
        return {
            "rule": self.rule,
            "verdict": str(self.verdict),
            "line": self.line,
            "message": self.message._asdict(),
        }


def verify_journal(raw: bytes, head: JournalHead | None) -> tuple[JournalFinding, ...]:
    """Return a journal's integrity problems in line order; empty if it is intact.

    With a head recorded after the last event, any change is detected. Without a head, a journal that was truncated at
    a line boundary or completely rewritten looks intact, so V08 is reported with the verdict unknown.
    """
    lines, torn = split_lines(raw)
    events = [_try_parse_event(line) for line in lines]
    findings = [
        *_check_lines(lines, events),
        *_check_order(events),
        *_check_hash_chain(events),
        *_check_against_head(events, head),
    ]
    if torn:
        findings.append(_build_failure("V09", len(lines) + 1, "is incomplete: it has no newline", "不完整：没有换行符"))
    return tuple(sorted(findings, key=lambda finding: (finding.line, finding.rule)))


def read_intact_prefix(raw: bytes) -> tuple[Event, ...]:
    """Return the events up to the first line that is corrupt or breaks the hash chain."""
    lines, _ = split_lines(raw)
    events: list[Event] = []
    for line in lines:
        event, before = _try_parse_event(line), events[-1].digest if events else GENESIS_DIGEST
        if event is None or event.to_line() != line + b"\n" or event.digest != event.computed_digest:
            break
        if event.seq != len(events) or event.previous != before:
            break
        events.append(event)
    return tuple(events)


def split_lines(raw: bytes) -> tuple[list[bytes], bytes]:
    """Return the complete lines without their newlines, and any bytes after the last newline."""
    *lines, torn = raw.split(b"\n")
    return lines, torn


def _try_parse_event(line: bytes) -> Event | None:
    try:
        return parse_event(line)
    except ValueError:
        return None


def _check_lines(lines: Sequence[bytes], events: Sequence[Event | None]) -> Iterator[JournalFinding]:
    for number, (line, event) in enumerate(zip(lines, events, strict=True), 1):
        if event is None:
            yield _build_failure("V01", number, "cannot be read as an event", "无法读作事件")
        elif event.to_line() != line + b"\n" or event.digest != event.computed_digest:
            yield _build_failure("V02", number, "was changed: the digest does not match", "内容被改动：摘要与内容不符")


def _check_order(events: Sequence[Event | None]) -> Iterator[JournalFinding]:
    """Yield findings for sequence numbers that are out of order, missing or duplicated."""
    numbers = [event.seq if event else None for event in events]
    seen: set[int] = set()
    last = -1
    for line, number in enumerate(numbers, 1):
        if number is None:
            # Assume that an unreadable line had the expected sequence number.
            last += 1
            continue
        if number in seen:
            yield _build_failure("V04", line, f"is a duplicate of event {number}", f"第 {number} 号事件重复出现")
        elif number < last:
            yield _build_failure(
                "V03", line, f"is event {number}, moved after event {last}", f"第 {number} 号事件被移到 {last} 号之后"
            )
        elif number > last + 1:
            yield from _check_gap(line, last + 1, number, {n for n in numbers if n is not None})
        seen.add(number)
        last = max(last, number)


def _check_gap(line: int, expected: int, number: int, present: set[int]) -> Iterator[JournalFinding]:
    missing = [n for n in range(expected, min(number, expected + 1000)) if n not in present]
    if missing:
        yield _build_failure(
            "V04",
            line,
            f"is event {number}, but event {missing[0]} is missing",
            f"为第 {number} 号事件：缺少第 {missing[0]} 号",
        )
    else:
        yield _build_failure(
            "V03",
            line,
            f"is event {number}, moved before event {expected}",
            f"第 {number} 号事件被移到 {expected} 号之前",
        )


def _check_hash_chain(events: Sequence[Event | None]) -> Iterator[JournalFinding]:
    before: Event | None = None
    for line, event in enumerate(events, 1):
        if event is not None and event.seq == line - 1:
            expected = GENESIS_DIGEST if line == 1 else before.digest if before else None
            if expected is not None and event.previous != expected:
                yield _build_failure(
                    "V05",
                    line,
                    "breaks the hash chain: it or the previous line was replaced",
                    "哈希链断裂：本行或前一行被替换",
                )
            if line == 1 and event.kind != EventKind.RUN_BEGAN:
                yield _build_failure("V05", 1, "is not a run-began event", "不是执行开始事件")
        before = event


def _check_against_head(events: Sequence[Event | None], head: JournalHead | None) -> Iterator[JournalFinding]:
    if head is None:
        yield JournalFinding(
            "V08",
            Verdict.UNKNOWN,
            0,
            Text(
                "no off-site copy of the last event's hash was found, so a truncated or rewritten journal "
                "would go undetected",
                "没有异地留存的链头可供核验：无法发现尾部被删或整份日志被重写",
            ),
        )
        return
    if head.seq >= len(events):
        dropped = head.seq + 1 - len(events)
        yield _build_failure(
            "V06",
            len(events) + 1,
            f"is missing: the head is event {head.seq}, so {dropped} event(s) were removed from the end",
            f"缺失：链头为第 {head.seq} 号事件，尾部缺少 {dropped} 个事件",
        )
    else:
        yield from _check_head_matches(events, head)


def _check_head_matches(events: Sequence[Event | None], head: JournalHead) -> Iterator[JournalFinding]:
    first, last = events[0], events[head.seq]
    if first is not None and first.data.get("run") != head.run:
        yield _build_failure(
            "V07", 1, f"belongs to a different run than the head ({head.run})", f"与链头不是同一次执行（{head.run}）"
        )
    if last is not None and last.digest != head.digest:
        yield _build_failure(
            "V07",
            head.seq + 1,
            "does not match the head's digest: the journal was replaced",
            "摘要与链头不符：日志被替换",
        )


def _build_failure(rule: str, line: int, en: str, zh: str) -> JournalFinding:
    return JournalFinding(rule, Verdict.FAIL, line, Text(f"line {line} {en}", f"第 {line} 行{zh}"))
