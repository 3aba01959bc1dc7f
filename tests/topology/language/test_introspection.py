"""Tests of looking up the model class at a topology path."""

from topology.language.introspection import object_at, walk_object_types
from topology.model import Application, Cloud, FlavorSize, Opening


def test_object_at_follows_mappings_lists_and_objects() -> None:
    """A path resolves to the model class that defines its keys."""
    assert object_at(()) is Cloud
    assert object_at(("departments", "x", "applications", "y")) is Application
    assert object_at(("templates", "x", "openings", 0)) is Opening
    assert object_at(("services", "x", "flavor")) is FlavorSize


def test_object_at_a_scalar_or_unknown_path_is_none() -> None:
    """Scalars, sections and unknown paths have no model class."""
    assert object_at(("cloud",)) is None
    assert object_at(("sites",)) is None
    assert object_at(("sites", "x", "nothing", "y")) is None


def test_walk_lists_every_path_once() -> None:
    """Entries of a mapping or list appear as `*`."""
    paths = [path for path, _ in walk_object_types()]

    assert len(paths) == len(set(paths))
    assert {"", "sites.*.capacity", "links.*", "departments.*.applications.*.title"} <= set(paths)
