"""How a put-back reads a table's name, compares definitions, and chooses the WAL that has a lost sequence's values."""

from pathlib import Path

import pytest

from playbooks.host.backup import restore_issued
from playbooks.host.backup.restore_definitions import normalize_definition
from playbooks.host.backup.restore_survey import rank_name
from playbooks.host.backup.restore_types import (
    WalHead,
)
from playbooks.host.wal_names import SEGMENT_BYTES

TABLES = [("public", "Users"), ("public", "fees"), ("office", "fees"), ("office", "cases"), ("public", 'a.b "c"')]


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        *((name, [0]) for name in ("Users", "users", '"Users"', "public.Users", 'PUBLIC."Users"')),
        *((name, [1]) for name in ("fees", "FEES")),
        ("office.fees", [2]),
        ("Cases", [3]),
        *((name, [4]) for name in ('a.b "c"', 'public."a.b ""c"""')),
        *((name, []) for name in ("public.cases", "fee", '"', "a.b.c.d", "'; SELECT 1")),
    ],
)
def test_table_name_finds_its_best_match(wanted: str, expected: list[int]) -> None:
    """A name without a schema means the table in public, if there is one."""
    ranks = {number: rank for number, table in enumerate(TABLES) if (rank := rank_name(wanted, *table)) is not None}

    assert [number for number, rank in ranks.items() if rank == min(ranks.values())] == expected


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("((a AND b) OR c)", "(a AND b OR c)"),
        ("(NOT (a AND b) AND c)", "(NOT a AND b AND c)"),
        ("((a OR b) AND c)", "(a OR b AND c)"),
    ],
)
def test_parentheses_that_matter_are_a_difference(one: str, other: str) -> None:
    """Only those around the first operands of AND are ignored."""
    assert normalize_definition(one) != normalize_definition(other)
    assert normalize_definition("((a AND b) AND c)") == normalize_definition("(a AND b AND c)")


def test_wal_is_followed_across_failovers_and_a_gap_is_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The segment in which a timeline ends is complete only under the next timeline's name."""
    (tmp_path / "order").write_text('{"stanzas": ["db"]}')
    head, fetched = WalHead("000000030000000100000002", {1: 0xFF000100, 2: 0x101000000}), []

    def fetch(argv: list[str]) -> None:
        fetched.append(argv[-2])
        if len(fetched) == 4:
            raise restore_issued.Failed("missing")

    monkeypatch.setattr(restore_issued, "run", fetch)
    monkeypatch.setattr(restore_issued.WalWindow, "list_records", lambda *_: "")

    records = list(restore_issued.WalWindow(tmp_path, tmp_path, head).scan(0xFE * SEGMENT_BYTES))

    assert ([name[7] for name in fetched], records) == (list("12233"), ["", "", "", None, ""])


def test_record_is_read_across_pages_and_segments(tmp_path: Path) -> None:
    """The headers of both are no part of it."""
    (tmp_path / "order").write_text('{"stanzas": []}')
    window = restore_issued.WalWindow(tmp_path, tmp_path, {})
    with window.locate(1).open("wb") as file:
        file.seek(SEGMENT_BYTES - 8)
        file.write(b"a" * 8)
    window.locate(2).write_bytes(bytes(40) + b"b" * 8152 + bytes(24) + b"cde")

    assert window.read_record(2 * SEGMENT_BYTES - 8, 8162) == b"a" * 8 + b"b" * 8152 + b"cd"
