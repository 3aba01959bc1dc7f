"""Tests that any change to a journal's bytes is detected and reported with its line."""

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from dr_drills.evidence.journal.event import Event, EventKind, build_next_event, encode_events
from dr_drills.evidence.journal.heads import build_head
from dr_drills.evidence.journal.verify import JournalHead, read_intact_prefix, verify_journal

RUN = "20261122-site-network-loss"


def build_chain(count: int = 8, run: str = RUN) -> tuple[Event, ...]:
    """Return a journal of `count` distinct events."""
    events = [build_next_event(None, "2026-11-22T02:00:00.000Z", 100.0, EventKind.RUN_BEGAN, "", {"run": run})]
    for number in range(1, count):
        data = {"phase": f"phase-{number}", "seconds": number / 7, "words": {"zh": "隔离", "en": "fence"}}
        events.append(
            build_next_event(events[-1], "2026-11-22T02:00:01.000Z", 100.5 + number, EventKind.GATE, "g1", data)
        )
    return tuple(events)


EVENTS = build_chain()
LINES = tuple(event.to_line() for event in EVENTS)
RAW = b"".join(LINES)
HEAD = build_head(EVENTS)


def find_violated_rules(raw: bytes, head: JournalHead | None = HEAD) -> set[str]:
    return {finding.rule for finding in verify_journal(raw, head)}


def test_intact_journal_has_no_findings() -> None:
    """An older head of the same journal is accepted too."""
    assert verify_journal(RAW, HEAD) == ()
    assert verify_journal(RAW, build_head(EVENTS[:3])) == ()
    assert read_intact_prefix(RAW) == EVENTS


@given(at=st.integers(0, len(RAW) - 1), mask=st.integers(1, 255))
def test_any_flipped_byte_is_detected(at: int, mask: int) -> None:
    """This includes newlines and changes that leave the JSON valid."""
    raw = bytearray(RAW)
    raw[at] ^= mask
    line = RAW[:at].count(b"\n") + 1
    findings = verify_journal(bytes(raw), HEAD)

    assert findings
    assert findings[0].line in {line, line + 1}
    assert read_intact_prefix(bytes(raw)) == EVENTS[: line - 1]


@given(keep=st.integers(0, len(RAW) - 1))
def test_any_truncation_is_detected(keep: int) -> None:
    """The cut may be within a line or between two."""
    assert verify_journal(RAW[:keep], HEAD)


@given(order=st.permutations(range(len(LINES))))
def test_any_reordering_is_detected(order: list[int]) -> None:
    """All lines are genuine but in another order."""
    assume(order != sorted(order))

    assert find_violated_rules(b"".join(LINES[number] for number in order)) & {"V03", "V04", "V05"}


@given(st.lists(st.integers(0, len(LINES) - 1), max_size=12))
def test_any_other_selection_of_lines_is_detected(numbers: list[int]) -> None:
    """Lines may be omitted, repeated or moved."""
    assume(numbers != list(range(len(LINES))))

    assert verify_journal(b"".join(LINES[number] for number in numbers), HEAD)


@given(at=st.integers(0, len(EVENTS) - 1), signer=st.text(max_size=20))
def test_any_forged_line_is_detected(at: int, signer: str) -> None:
    """A line with a correct digest of its own still breaks the chain or differs from the head."""
    before = EVENTS[at - 1] if at else None
    forged = build_next_event(
        before, EVENTS[at].at, EVENTS[at].clock_s, EventKind.APPROVAL, "", {"who": signer, "run": RUN}
    )
    raw = b"".join([*LINES[:at], forged.to_line(), *LINES[at + 1 :]])

    assert find_violated_rules(raw) & {"V05", "V07"}


@given(st.integers(1, 12))
def test_journal_of_another_run_is_detected(count: int) -> None:
    """It is consistent in itself but does not match the head."""
    other = encode_events(build_chain(count, "another"))

    assert find_violated_rules(other) & {"V06", "V07"}
    assert find_violated_rules(other, None) == {"V08"}


@given(st.binary(max_size=60))
def test_any_inserted_bytes_are_detected(extra: bytes) -> None:
    """The bytes are inserted between two lines."""
    assume(extra)

    assert verify_journal(LINES[0] + extra + b"".join(LINES[1:]), HEAD)


@pytest.mark.parametrize(
    ("raw", "rule", "line"),
    [
        (RAW.replace(b"phase-3", b"phase-9"), "V02", 4),
        (RAW.replace(b'"kind":"gate"', b'"kind": "gate"', 1), "V02", 2),
        (LINES[0] + b"hello\n" + b"".join(LINES[2:]), "V01", 2),
        (LINES[0] + b'{"seq":NaN}\n' + b"".join(LINES[2:]), "V01", 2),
        (LINES[0] + b"[" * 100_000 + b"\n" + b"".join(LINES[2:]), "V01", 2),
        (b"".join([*LINES[:2], LINES[3], LINES[2], *LINES[4:]]), "V03", 3),
        (b"".join([*LINES[:2], *LINES[3:]]), "V04", 3),
        (b"".join([*LINES[:2], LINES[1], *LINES[2:]]), "V04", 3),
        (b"".join(LINES[:-1]), "V06", 8),
        (b"", "V06", 1),
        (RAW + LINES[0][:-5], "V09", 9),
    ],
)
def test_each_kind_of_damage_names_its_rule_and_line(raw: bytes, rule: str, line: int) -> None:
    """The message has the line number in both languages."""
    first = verify_journal(raw, HEAD)[0]

    assert (first.rule, first.line) == (rule, line)
    assert f"line {line} " in first.message.en
    assert f"第 {line} 行" in first.message.zh


def test_verdict_without_a_head_is_unknown() -> None:
    """An intact chain does not prove that its end is complete."""
    (finding,) = verify_journal(RAW, None)

    assert (finding.rule, finding.verdict) == ("V08", "unknown")
