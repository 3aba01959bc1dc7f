"""Tests that common typing and encoding mistakes are either tolerated or reported at the right position."""

from pathlib import Path

import pytest

from tests.topology.town import TOWN, write_town
from topology.load import load_cloud, read

WIDE_COLON, NO_SPACE = "full-width colon", "missing space"
WIDE_PUNCTUATION, INDENT = "full-width punctuation", "full-width space"
TYPOS = (
    ("cloud: smalltown", "cloud：smalltown", "1:6", WIDE_COLON),
    ("cloud: smalltown", "cloud:smalltown", "1:6", NO_SPACE),
    ("zones:\n", "zones：\n", "8:6", WIDE_COLON),
    ("    zone: extranet\n", "    zone:extranet\n", "18:9", NO_SPACE),
    ("    floating: true\n", "    floating：true\n", "19:13", WIDE_COLON),
    ("    floating: true\n", "\tfloating: true\n", "19:1", "tab"),
    ("{role: active,", "{role：active,", "4:10", WIDE_COLON),
    ("{role: active,", "{role:active,", "4:10", NO_SPACE),
    ("{role: active, city", "{role: active，city", "4:22", WIDE_PUNCTUATION),
    ("{min_active_sites: 1}", "｛min_active_sites: 1｝", "31:8", WIDE_PUNCTUATION),
    ("  extranet: {cidr", "\u3000\u3000extranet: {cidr", "9:1", INDENT),
    ("cloud: smalltown", "```yaml\ncloud: smalltown", "1:1", "Markdown"),
)
UNUSUAL_SPACES = (
    ("cloud: smalltown", "cloud:\u00a0smalltown"),
    ("{role: active, city: home", "{role:\u3000active,\u00a0city: home"),
    ("zones:\n", "zones:\u00a0\n"),
)
ENCODERS = {
    "with a BOM": lambda text: b"\xef\xbb\xbf" + text.encode(),
    "as UTF-16": lambda text: text.encode("utf-16"),
    "as big-endian UTF-16": lambda text: b"\xfe\xff" + text.encode("utf-16-be"),
    "as UTF-16 without a BOM": lambda text: text.encode("utf-16-le"),
    "as big-endian UTF-16 without a BOM": lambda text: text.encode("utf-16-be"),
    "as UTF-32": lambda text: text.encode("utf-32"),
    "with CRLF": lambda text: text.replace("\n", "\r\n").encode(),
}


@pytest.mark.parametrize(("old", "new", "position", "keyword"), TYPOS, ids=[repr(case[1]) for case in TYPOS])
def test_typo_is_reported_at_its_own_position(old: str, new: str, position: str, keyword: str, tmp_path: Path) -> None:
    """It is not reported on the next line, where the parser fails, or as a missing key."""
    (finding,) = read(write_town(tmp_path, (old, new))).findings

    assert f"{finding.place.line}:{finding.place.column}" == position
    assert keyword in finding.message.en


@pytest.mark.parametrize(("old", "new"), UNUSUAL_SPACES, ids=[repr(case[1]) for case in UNUSUAL_SPACES])
def test_unusual_space_is_read_as_a_space(old: str, new: str, tmp_path: Path) -> None:
    """Text pasted from word processors and web pages often contains such spaces."""
    (tmp_path / "as").mkdir()

    assert load_cloud(write_town(tmp_path, (old, new))) == load_cloud(write_town(tmp_path / "as"))


@pytest.mark.parametrize("encoding", ENCODERS)
def test_other_encodings_load_as_the_same_cloud(encoding: str, tmp_path: Path) -> None:
    """Editors may save with a byte order mark, in UTF-16 or with CRLF line endings."""
    (tmp_path / "saved.yaml").write_bytes(ENCODERS[encoding](TOWN))

    assert load_cloud(tmp_path / "saved.yaml") == load_cloud(write_town(tmp_path))


def test_gbk_encoded_topology_is_rejected_by_name(tmp_path: Path) -> None:
    """GBK, which Chinese Windows calls ANSI, is reported rather than decoded."""
    (tmp_path / "town.yaml").write_bytes(TOWN.encode("gb18030"))

    (finding,) = read(tmp_path / "town.yaml").findings

    assert (finding.id, finding.place.line) == ("T001", 2)
    assert "GBK" in finding.message.en


def test_syntax_error_beside_full_width_titles_is_not_blamed_on_them(tmp_path: Path) -> None:
    """Full-width punctuation in quotes or on an earlier line is not the cause."""
    path = write_town(tmp_path, ("title: {zh: 卫生局, en: Health}", "title: {zh: '卫生局，（新）', en: Health]"))

    (finding,) = read(path).findings

    assert finding.id == "T003"
    assert "full-width" not in finding.message.en
