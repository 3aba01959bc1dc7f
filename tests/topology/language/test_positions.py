"""Tests of looking up source positions by topology path."""

from pathlib import Path

from topology.language.positions import Places
from topology.language.source import TopologyFile
from topology.language.yaml_parser import parse_yaml

TEXT = b"a:\n  b: [x, y]\n  c: 1\n"


def parse_positions() -> Places:
    result = parse_yaml(TopologyFile(Path("t"), "t", TEXT))
    return Places("t", result.data, result.marks)


def test_scalar_value_has_its_own_position() -> None:
    """The position is the line and column of the value, not of its key."""
    assert str(parse_positions().value(("a", "c"))) == "t:3:6"
    assert str(parse_positions().value(("a", "b", 1))) == "t:2:10"


def test_mapping_or_list_has_the_position_of_its_key() -> None:
    """The key is easier to find than the start of a nested value."""
    assert str(parse_positions().value(("a", "b"))) == "t:2:3"


def test_missing_key_has_the_position_of_its_nearest_parent() -> None:
    """A missing entry is reported where it should be added."""
    assert str(parse_positions().key(("a", "missing", "deep"))) == "t:1:1"
    assert str(parse_positions().value(("a", "b", 7))) == "t:2:3"


def test_missing_section_is_at_the_start_of_the_file() -> None:
    """A top-level section has no parent key."""
    assert str(parse_positions().key(("none",))) == "t:1:1"
    assert str(Places("t").value(())) == "t:1:1"
