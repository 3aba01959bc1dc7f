"""Tests of reading and writing the address ledger file, and of the findings for a damaged one."""

import os
import stat
from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from govcloud.errors import InputInvalid, OutsideFailed, TopologyInvalid
from tests.topology.addressing.test_addresses import make_cloud, names
from topology.addressing import ledger_text
from topology.addressing.ledger import SIZE_LIMIT, ledger_path, load_address_plan, read_ledger, write_ledger
from topology.addressing.ledger_rules import LEDGER_RULES
from topology.addressing.slots import AddressLedger
from topology.diagnostics.findings import Finding

LEDGER = AddressLedger({"anxi": 1, "donghai": 0}, {"no": 3, "tax": 17}, {"old": 2}, {"on": 5})
LEDGER_TEXT = ledger_text.render_ledger(LEDGER)


def parse_findings(text: str) -> tuple[Finding, ...]:
    with pytest.raises(TopologyInvalid) as caught:
        ledger_text.parse_ledger(text, "c.addresses.yaml")
    return caught.value.findings


def test_ledger_when_absent_is_empty(tmp_path: Path) -> None:
    """The first plan of a cloud needs no ledger."""
    assert read_ledger(tmp_path / "c.addresses.yaml") == AddressLedger()


@pytest.mark.slow
@given(st.dictionaries(names | st.sampled_from(["on", "no", "null", "y"]), st.integers(1, 10**9 - 1)))
def test_rendered_ledger_parses_back_unchanged(departments: dict[str, int]) -> None:
    """This includes names that YAML would read as booleans or null."""
    unique = {name: number for number, name in {n: name for name, n in departments.items()}.items()}
    ledger = AddressLedger(departments=unique)

    assert ledger_text.parse_ledger(ledger_text.render_ledger(ledger), "f")[0] == ledger


def test_unchanged_ledger_is_not_rewritten(tmp_path: Path) -> None:
    """The file keeps its modification time and inode."""
    path = tmp_path / "c.addresses.yaml"

    assert write_ledger(path, LEDGER)
    before = path.stat()
    assert not write_ledger(path, LEDGER)
    assert (before.st_ino, before.st_mtime_ns) == (path.stat().st_ino, path.stat().st_mtime_ns)
    assert read_ledger(path) == LEDGER


def test_ledger_when_written_keeps_mode_and_link(tmp_path: Path) -> None:
    """A replaced ledger keeps its permissions, and a symbolic link keeps pointing to it."""
    path, link = tmp_path / "real.yaml", tmp_path / "c.addresses.yaml"
    write_ledger(path, AddressLedger())
    path.chmod(0o640)
    link.symlink_to(path)

    write_ledger(link, LEDGER)

    assert link.is_symlink()
    assert stat.S_IMODE(path.stat().st_mode) == 0o640
    assert read_ledger(path) == LEDGER


def test_ledger_is_unchanged_when_the_disk_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A failed write leaves the old ledger intact and no temporary file."""
    path = tmp_path / "c.addresses.yaml"
    write_ledger(path, AddressLedger())

    def fail_fsync(_: int) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", fail_fsync)
    with pytest.raises(OutsideFailed, match="No space left") as caught:
        write_ledger(path, LEDGER)
    assert caught.value.code == "ledger-write-failed"
    assert read_ledger(path) == AddressLedger()
    assert list(tmp_path.iterdir()) == [path]


def test_ledger_when_damaged_is_not_overwritten(tmp_path: Path) -> None:
    """Overwriting an unreadable ledger would lose its assignments."""
    path = tmp_path / "c.addresses.yaml"
    path.write_text("version: 2\n")

    with pytest.raises(TopologyInvalid):
        write_ledger(path, LEDGER)
    assert path.read_text() == "version: 2\n"


def test_writing_ledger_into_missing_folder_fails(tmp_path: Path) -> None:
    """A ledger that cannot be written stops the run before anything is built."""
    with pytest.raises(OutsideFailed) as caught:
        write_ledger(tmp_path / "none" / "c.addresses.yaml", LEDGER)
    assert caught.value.code == "ledger-write-failed"


def test_ledger_path_follows_file_or_folder(tmp_path: Path) -> None:
    """The ledger is next to a topology file, or inside a topology folder."""
    assert ledger_path(tmp_path / "quanzhou.yaml") == tmp_path / "quanzhou.addresses.yaml"
    assert ledger_path(tmp_path) == tmp_path / "addresses.yaml"


@pytest.mark.parametrize(
    ("text", "rule_id", "line"),
    [
        ("", "T403", 0),
        ("# nothing\n", "T403", 0),
        ("{}", "T403", 0),
        ("version: 2\n", "T403", 1),
        ("version: '1\n", "T401", 0),
        ("sites: {a: 1}\n", "T403", 1),
        ("[1, 2]\n", "T402", 1),
        ("just words\n", "T402", 1),
        ("version: 1\nsites: [a]\n", "T402", 2),
        ("version: 1\nsites: 5\n", "T402", 2),
        ("version: 1\nretired: {departments: 5}\n", "T402", 2),
        ("version: 1\nsites: &x {a: 1}\ndepartments: *x\n", "T402", 3),
        ("version: 1\nsites: " + "[" * 900, "T402", 2),
        ("version: 1\nsites: " + "[" * 5000, "T401", 2),  # libyaml's own limit
        ("version: 1\nsitez: {a: 1}\n", "T404", 2),
        ("version: 1\nsites: {a: 1}\nsites: {a: 2}\n", "T404", 3),
        ("version: 1\ndepartments:\n  a: 1\n  a: 2\n", "T404", 4),
        ("version: 1\ndepartments:\n  A: 1\n", "T405", 3),
        ("version: 1\ndepartments:\n  ? [a]\n  : 1\n", "T405", 4),
        ("version: 1\ndepartments:\n  a: 0\n", "T406", 3),
        ("version: 1\ndepartments:\n  a: -1\n", "T406", 3),
        ("version: 1\ndepartments:\n  a: 1.5\n", "T406", 3),
        ("version: 1\ndepartments:\n  a: '1'\n", "T406", 3),
        ("version: 1\ndepartments:\n  a: 017\n", "T406", 3),
        ("version: 1\ndepartments:\n  a: " + "9" * 5000 + "\n", "T406", 3),
        ("version: 1\ndepartments:\n  a:\n", "T406", 3),
        ("version: 1\ndepartments:\n  a: {b: 1}\n", "T406", 3),
        ("version: 1\ndepartments:\n  a: 4\n  b: 4\n", "T408", 4),
        ("version: 1\nsites: {a: 4}\nretired: {sites: {b: 4}}\n", "T408", 3),
        ("version: 1\nsites: {a: 4}\nretired: {sites: {a: 5}}\n", "T409", 3),
        ("version: 1\nsites:\n<<<<<<< HEAD\n  a: 1\n=======\n  a: 2\n>>>>>>> b\n", "T401", 4),
        ("version: 1\n---\nversion: 1\n", "T401", 2),
        ("version: 1\n\x00", "T401", 0),
        ("version: !!python/object/apply:os.system [id]\n", "T403", 1),
    ],
)
def test_damaged_ledger_reports_rule_and_line(text: str, rule_id: str, line: int) -> None:
    """Every kind of damage is reported as a finding at its line."""
    assert [(f.id, f.place.file) for f in parse_findings(text)] == [(rule_id, "c.addresses.yaml")]
    assert line in {0, parse_findings(text)[0].place.line}


def test_every_ledger_rule_has_a_test_case() -> None:
    """The cases above cover every rule except T407, which the out-of-range test below covers."""
    marks = test_damaged_ledger_reports_rule_and_line.pytestmark  # type: ignore[attr-defined]  # set by the decorator
    covered = {rule_id for mark in marks for _, rule_id, _ in mark.args[1]}

    assert covered | {"T407"} == {rule.id for rule in LEDGER_RULES}


def test_ledger_with_several_errors_reports_all() -> None:
    """One run shows every entry to repair."""
    text = "version: 3\nsites: {a: x, b: 1}\ndepartments: {C: 1, d: 0}\nodd: 1\n"

    assert sorted(f.id for f in parse_findings(text)) == ["T403", "T404", "T405", "T406", "T406"]


@given(st.text(max_size=60) | st.lists(st.sampled_from(LEDGER_TEXT.splitlines(keepends=True))).map("".join))
def test_ledger_of_any_text_is_read_or_refused(text: str) -> None:
    """The parser raises nothing but TopologyInvalid."""
    with suppress(TopologyInvalid):
        ledger, _ = ledger_text.parse_ledger(text, "f")
        assert ledger_text.parse_ledger(ledger_text.render_ledger(ledger), "f")[0] == ledger


@pytest.mark.parametrize("kind", ["folder", "binary", "huge", "pipe"])
def test_ledger_that_is_no_text_file_is_refused(tmp_path: Path, kind: str) -> None:
    """A folder, a pipe, binary data or an oversized file is an input error that names the path."""
    path = tmp_path / "c.addresses.yaml"
    if kind == "folder":
        path.mkdir()
    elif kind == "pipe":
        os.mkfifo(path)
    else:
        path.write_bytes(b"\xff\xfe" if kind == "binary" else b"#" * (SIZE_LIMIT + 1))

    with pytest.raises(InputInvalid) as caught:
        read_ledger(path)
    assert (caught.value.code, caught.value.where) == ("ledger-unreadable", str(path))


def test_out_of_range_number_is_reported_at_its_ledger_line(tmp_path: Path) -> None:
    """This happens when a zone is made smaller."""
    topology = tmp_path / "c.yaml"
    path = ledger_path(topology)
    path.write_text("version: 1\ndepartments:\n  d: 16\n")

    with pytest.raises(TopologyInvalid) as caught:
        load_address_plan(make_cloud(["d"]), topology)
    assert [(f.id, f.place.file, f.place.line) for f in caught.value.findings] == [("T407", str(path), 3)]


def test_address_plan_keeps_the_numbers_of_its_ledger(tmp_path: Path) -> None:
    """The plan uses the ledger file next to the topology."""
    topology = tmp_path / "c.yaml"
    write_ledger(ledger_path(topology), AddressLedger(departments={"d": 7}))

    planned = load_address_plan(make_cloud(["d", "e"]), topology)

    assert planned.ledger.departments["d"] == 7
