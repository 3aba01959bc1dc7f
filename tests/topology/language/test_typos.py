"""Files as people write them: read alike, or told by name at the right line."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.topology.town import TOWN, town
from topology.load import load_cloud, read

WIDE, TIGHT = "a full-width colon ends this key", "no space follows this colon"
SIGN, INDENT = "a full-width sign stands where YAML needs its own", "a full-width space indents this line"
SLIPS = (
    ("cloud: smalltown", "cloud：smalltown", "1:6", WIDE),
    ("cloud: smalltown", "cloud:smalltown", "1:6", TIGHT),
    ("zones:\n", "zones：\n", "8:6", WIDE),
    ("    zone: extranet\n", "    zone:extranet\n", "18:9", TIGHT),
    ("    floating: true\n", "    floating：true\n", "19:13", WIDE),
    ("    floating: true\n", "\tfloating: true\n", "19:1", "a tab indents this line"),
    ("{role: active,", "{role：active,", "4:10", WIDE),
    ("{role: active,", "{role:active,", "4:10", TIGHT),
    ("{role: active, city", "{role: active，city", "4:22", SIGN),
    ("{min_active_sites: 1}", "｛min_active_sites: 1｝", "31:8", SIGN),
    ("  extranet: {cidr", "\u3000\u3000extranet: {cidr", "9:1", INDENT),
    ("cloud: smalltown", "```yaml\ncloud: smalltown", "1:1", "a fence of Markdown is left here"),
)
ALIKE = (
    ("cloud: smalltown", "cloud:\u00a0smalltown"),
    ("{role: active, city: home", "{role:\u3000active,\u00a0city: home"),
    ("zones:\n", "zones:\u00a0\n"),
)
SAVED = {
    "with a mark": lambda text: b"\xef\xbb\xbf" + text.encode(),
    "as Unicode": lambda text: text.encode("utf-16"),
    "as big-endian Unicode": lambda text: b"\xfe\xff" + text.encode("utf-16-be"),
    "as Unicode without a mark": lambda text: text.encode("utf-16-le"),
    "as big-endian Unicode without a mark": lambda text: text.encode("utf-16-be"),
    "as UTF-32": lambda text: text.encode("utf-32"),
    "with the line ends of Windows": lambda text: text.replace("\n", "\r\n").encode(),
}


@pytest.mark.parametrize(("old", "new", "place", "message"), SLIPS, ids=[repr(row[1]) for row in SLIPS])
def test_slip_in_a_topology_is_named_where_it_stands(
    old: str, new: str, place: str, message: str, tmp_path: Path
) -> None:
    """Not at the next line, where YAML stumbles, and not as a missing key."""
    (finding,) = read(town(tmp_path, (old, new))).findings

    assert (f"{finding.place.line}:{finding.place.column}", finding.message.en) == (place, message)


@pytest.mark.parametrize(("old", "new"), ALIKE, ids=[repr(row[1]) for row in ALIKE])
def test_unusual_space_in_a_topology_is_a_space(old: str, new: str, tmp_path: Path) -> None:
    """Word processors and web pages leave them where a space was typed."""
    (tmp_path / "as").mkdir()

    assert load_cloud(town(tmp_path, (old, new))) == load_cloud(town(tmp_path / "as"))


@pytest.mark.parametrize("way", SAVED)
def test_topology_saved_another_way_is_the_same_cloud(way: str, tmp_path: Path) -> None:
    """Editors save with marks, in UTF-16 and with other line ends."""
    (tmp_path / "saved.yaml").write_bytes(SAVED[way](TOWN))

    assert load_cloud(tmp_path / "saved.yaml") == load_cloud(town(tmp_path))


def test_topology_in_a_code_page_is_told_which(tmp_path: Path) -> None:
    """GBK is what Chinese Windows calls ANSI; it is not guessed at."""
    (tmp_path / "town.yaml").write_bytes(TOWN.encode("gb18030"))

    (finding,) = read(tmp_path / "town.yaml").findings

    assert (finding.id, finding.place.line) == ("T001", 2)
    assert "GBK" in finding.message.en


def test_syntax_error_beside_full_width_titles_is_not_blamed_on_them(tmp_path: Path) -> None:
    """A sign in quotes or in an earlier line explains nothing."""
    wrong = town(tmp_path, ("title: {zh: 卫生局, en: Health}", "title: {zh: '卫生局，（新）', en: Health]"))

    (finding,) = read(wrong).findings

    assert finding.message.en.startswith("not valid YAML")
