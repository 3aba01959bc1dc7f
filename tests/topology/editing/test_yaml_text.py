"""Tests of inserting an entry into YAML text of every style."""

from pathlib import Path

import pytest
import yaml

from topology.editing.yaml_text import NewEntry, insert_entries, insert_entry, render_flow
from topology.language.source import TopologyFile
from topology.language.yaml_parser import parse_yaml

PATH = ("top", "d", "apps", "new")
CASES = [
    ("top:\n  d:\n    apps:\n      a: 1  # 注释\n  # next\n  e: 2\n", "top:\n  d:\n    apps:\n      a: 1  # 注释\n      new: {k: v}\n  # next\n  e: 2\n"),
    ("top:\n  d:\n    apps:\n      a:\n        b: 1\n        # c: 2\n", "top:\n  d:\n    apps:\n      a:\n        b: 1\n        # c: 2\n      new: {k: v}\n"),
    ("top:\n    d:\n        q: 1", "top:\n    d:\n        q: 1\n        apps:\n            new: {k: v}"),
    ("top:\n  d:\n    apps:  # none\n    q: 1\n", "top:\n  d:\n    apps:  # none\n      new: {k: v}\n    q: 1\n"),
    ("top:\n  d:\n    apps: {} # none\n", "top:\n  d:\n    apps: # none\n      new: {k: v}\n"),
    ("top:\n  d:\n    t: >-\n      text\n\n  e: 2\n", "top:\n  d:\n    t: >-\n      text\n    apps:\n      new: {k: v}\n\n  e: 2\n"),
    ("top:\n  d: {t: 卫生局😀, apps: {a: 1,}}\n", "top:\n  d: {t: 卫生局😀, apps: {a: 1, new: {k: v},}}\n"),
    ("top: {d: {q: [1]}}\n", "top: {d: {q: [1], apps: {new: {k: v}}}}\n"),
    ("top: {d: {apps: {}}}\n", "top: {d: {apps: {new: {k: v}}}}\n"),
    ("top: {d: {apps: }}\n", "top: {d: {apps: {new: {k: v}}}}\n"),
    ("top:\n  c: {apps: &x {a: 1}}\n  d: {apps: *x}\n  e: {apps: *x}\n", "top:\n  c: {apps: &x {a: 1}}\n  d: {apps: {a: 1, new: {k: v}}}\n  e: {apps: *x}\n"),
    ("top:\n  d: {apps: &x {a: 1}}\n  e: {apps: *x}\n  f: {apps: *x}\n", "top:\n  d: {apps: {a: 1, new: {k: v}}}\n  e: {apps: &x {a: 1}}\n  f: {apps: *x}\n"),
    ("top:\n  d: &x\n    q: 1\n  e: *x\n", "top:\n  d:\n    q: 1\n    apps:\n      new: {k: v}\n  e: &x {q: 1}\n"),
]  # fmt: skip


@pytest.mark.parametrize("line_break", ["\n", "\r\n"], ids=["lf", "crlf"])
@pytest.mark.parametrize(("before", "after"), CASES)
def test_inserted_entry_changes_nothing_else(before: str, after: str, line_break: str) -> None:
    """Comments, indentation and line breaks stay, and entries that share an anchor do not gain the entry."""
    edited = insert_entry(before.replace("\n", line_break), PATH, {"k": "v"})

    assert edited == after.replace("\n", line_break)
    assert yaml.safe_load(edited)["top"]["d"]["apps"]["new"] == {"k": "v"}


def test_flow_text_is_read_back_unchanged() -> None:
    """Strings that look like other types or like YAML syntax are quoted."""
    strings = [
        "03:00",
        "no",
        "1e3",
        "0" * 64,
        "12",
        "null",
        "",
        "a: b",
        "a, b",
        "{mark}",
        "- x",
        "#x",
        "x ",
        "工单 系统",
    ]
    data = {"values": [*strings, 1, 1.5, True, None, {}, []]}

    document = parse_yaml(TopologyFile(Path("x"), "x", render_flow(data).encode()))

    assert (document.data, document.findings) == (data, ())


@pytest.mark.parametrize("text", [before for before, _ in CASES])
def test_several_entries_are_inserted_as_if_one_by_one(text: str) -> None:
    entries = [NewEntry(PATH, 1), NewEntry(("top", "z"), {"k": 2}, ["k: 2"]), NewEntry((*PATH[:-1], "newer"), 3)]
    expected = text
    for entry in entries:
        expected = insert_entry(expected, *entry)

    assert insert_entries(text, entries) == expected
