"""Tests of parsing YAML text into plain data with source positions."""

from pathlib import Path

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.topology.town import ROOT, TOWN, render_large_topology
from topology.diagnostics.rules import MAX_FINDINGS
from topology.language import yaml_parser
from topology.language.decoding import MAX_INVISIBLE_FINDINGS
from topology.language.source import TopologyFile
from topology.language.yaml_parser import YamlDocument, parse_yaml

SCALARS = st.none() | st.booleans() | st.integers(-(10**9), 10**9) | st.text("abcß泉 -:#'\"", max_size=8)
NESTED = st.recursive(
    SCALARS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from("xyz"), inner, max_size=3),
    max_leaves=8,
)
DATA = st.dictionaries(st.text("abc-", min_size=1, max_size=3), NESTED, min_size=1, max_size=3)


def parse_text(text: str | bytes) -> YamlDocument:
    content = text if isinstance(text, bytes) else text.encode()
    return parse_yaml(TopologyFile(Path("t.yaml"), "t.yaml", content))


def finding_ids(text: str | bytes) -> list[str]:
    return [finding.id for finding in parse_text(text).findings]


@pytest.mark.parametrize("text", [TOWN, render_large_topology(3)])
def test_valid_text_parses_as_in_pyyaml(text: str) -> None:
    """The data equals PyYAML's, and there are no findings."""
    result = parse_text(text)

    assert result.data == yaml.safe_load(text)
    assert result.findings == ()
    assert result.is_complete


@settings(max_examples=40)
@given(DATA)
def test_dumped_data_parses_back_unchanged(data: dict[str, object]) -> None:
    """Anything that PyYAML writes with quotes is read back unchanged."""
    text = yaml.safe_dump(data, allow_unicode=True, default_style='"')

    assert parse_text(text).data == yaml.safe_load(text)


def test_parser_marks_every_key_and_value() -> None:
    """A mark holds the file and the 1-based line and column of the key and of the value."""
    result = parse_text("a:\n  b: [x, 泉, z]\n")

    inner = result.data["a"]
    assert result.marks[id(inner)]["b"] == ("t.yaml", 2, 3, 2, 6)
    assert result.marks[id(inner["b"])][2] == ("t.yaml", 2, 13, 2, 13)


def test_byte_order_mark_is_ignored() -> None:
    """Windows editors write one, and it does not count as a column."""
    result = parse_text(b"\xef\xbb\xbfcloud: a\n")

    assert result.data == {"cloud": "a"}
    assert result.marks[id(result.data)]["cloud"].key_column == 1


def test_crlf_counts_as_one_line_break() -> None:
    """This also holds for the positions of invisible characters."""
    result = parse_text("a: 1\r\nb: 2\r\nc: x\u200b\r\n")

    assert [str(f.place) for f in result.findings] == ["t.yaml:3:5"]


def test_alias_shares_the_anchored_value() -> None:
    """An alias yields the same object as its anchor."""
    result = parse_text("a: &x {b: 1}\nc: *x\n")

    assert result.data["c"] is result.data["a"]
    assert result.findings == ()


def test_alias_refers_to_the_latest_anchor() -> None:
    """YAML allows an anchor to be redefined."""
    assert parse_text("a: &x 1\nb: &x 2\nc: *x\n").data["c"] == 2


def test_value_count_above_the_limit_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keys, scalars and containers all count towards the limit."""
    monkeypatch.setattr(yaml_parser, "MAX_VALUES", 6)

    assert finding_ids("a: [1, 2, 3]\n") == []
    assert finding_ids("a: [1, 2, 3, 4]\n") == ["T008"]


def test_braces_are_allowed_only_in_titles() -> None:
    """Only `title.zh` and `title.en` are free text."""
    assert finding_ids('title: {en: "{{ x }}", zh: "{% x %}"}\n') == []
    assert finding_ids('title: {fr: "{{ x }}"}\n') == ["T015"]
    assert finding_ids('title: ["{{ x }}"]\n') == ["T015"]
    assert finding_ids('title: {"{{ x }}": a}\n') == ["T015"]


def test_parser_reports_every_recoverable_error() -> None:
    """Parsing continues after an error that leaves the rest readable."""
    assert finding_ids('a: no\nb: !!set {x}\na: 2\nc: "{{ x }}"\n') == ["T014", "T009", "T012", "T015"]


@given(st.binary(max_size=200))
def test_any_bytes_yield_data_or_a_finding(content: bytes) -> None:
    """The parser never raises, and every finding has a line."""
    result = parse_text(content)

    assert result.is_complete or result.findings
    assert all(finding.place.line >= 1 for finding in result.findings)


@given(st.text(st.sampled_from("ab:- \n\t{}[]&*!?|>%@`'\"#,~<=\x00\u202e"), max_size=60))
def test_any_yaml_punctuation_yields_data_or_a_finding(text: str) -> None:
    """The parser never raises on random sequences of YAML's special characters."""
    result = parse_text(text)

    assert result.is_complete or result.findings


def test_invisible_character_findings_are_capped() -> None:
    """A file full of invisible characters is rejected early."""
    assert finding_ids("\u200b" * 100_000) == ["T002"] * MAX_INVISIBLE_FINDINGS


def test_number_of_findings_is_capped() -> None:
    """Parsing stops after MAX_FINDINGS findings."""
    assert finding_ids("a: 1\n" * 5_000) == ["T012"] * MAX_FINDINGS


@pytest.mark.parametrize("text", ["03:00", "no", "0777", "2027-01-01", "1.10", "5", "true"])
def test_scalar_is_read_as_written_where_only_text_is_allowed(text: str) -> None:
    """The same scalar keeps its YAML meaning, or is refused, at a key that takes a number."""
    result = parse_text(f"drills:\n  loss:\n    schedule: {text}\n")
    elsewhere = parse_text(f"templates:\n  small:\n    count: {text}\n")

    assert (result.data["drills"]["loss"]["schedule"], result.findings) == (text, ())
    assert elsewhere.findings or elsewhere.data["templates"]["small"]["count"] != text


def test_quanzhou_means_the_same_after_pyyaml_has_rewritten_it() -> None:
    """PyYAML writes 03:00 without quotes."""
    text = (ROOT / "topology/quanzhou.yaml").read_text(encoding="utf-8")
    result = parse_text(yaml.safe_dump(yaml.safe_load(text)))

    assert (result.data, result.findings) == (parse_text(text).data, ())
