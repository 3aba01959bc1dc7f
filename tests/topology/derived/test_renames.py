"""Tests of telling a declared rename from a deletion in two versions of a cloud."""

from tests.topology.application_town import build_town
from tests.topology.renamed_town import build_renamed_town, rename_entry
from topology.derived.renames import DeclaredRename, list_renames
from topology.model import Cloud


def test_declared_renames_are_listed_with_their_written_paths() -> None:
    """An application that only follows its renamed department is not listed."""
    before, after = Cloud.model_validate(build_town()), Cloud.model_validate(build_renamed_town())
    assert list_renames(before, after) == [
        DeclaredRename("department", ("departments", "platform"), "cloud", "platform"),
        DeclaredRename("department", ("departments", "care"), "health", "care"),
        DeclaredRename("application", ("departments", "care", "applications", "memos"), "notes", "memos"),
    ]
    assert list_renames(after, after) == []


def test_second_rename_is_listed_from_the_previous_name() -> None:
    """`renamed_from` keeps the first name, but the change is described by the names that people used."""
    data = build_renamed_town()
    before = Cloud.model_validate(data)
    rename_entry(data["departments"], "care", "welfare")
    (rename,) = list_renames(before, Cloud.model_validate(data))
    assert (rename.old_name, rename.new_name) == ("care", "welfare")


def test_undeclared_rename_is_a_missing_key() -> None:
    """Without `renamed_from`, the old department is gone and nothing is listed."""
    data = build_town()
    before = Cloud.model_validate(data)
    rename_entry(data["departments"], "health", "care", is_declared=False)
    after = Cloud.model_validate(data)
    assert list_renames(before, after) == []
    assert set(before.departments) - set(after.departments) == {"health"}
