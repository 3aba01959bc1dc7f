"""Tests which backup a restore chooses, and which changes it plans for the live database."""

from datetime import UTC, datetime

import pytest

from govcloud.errors import GateRefused, InputInvalid
from operations.restore.plan import (
    compare_tables,
    compute_plan_digest,
    find_backup_before,
    plan_changes,
    select_requested,
)
from playbooks.host.backup.restore_types import BaseBackup, WalHead
from tests.dr_drills.error_codes import raises_code

AT = datetime.fromtimestamp(100, UTC)


def survey(**changed):
    return {"db": {"public.t": {"rows": 3, "checksum": "a", "columns": ["id integer"], "bytes": 8, **changed}}}


def test_backup_from_an_abandoned_timeline_is_skipped() -> None:
    """Neither it nor a later backup can be recovered to the target time."""
    rows = ((10, "0/9"), (20, "0/20"), (100, "0/A"))
    backups = [BaseBackup("db", "", ended, 1, 1, lsn) for ended, lsn in rows]

    assert find_backup_before(backups, AT, WalHead("00000002" + "0" * 16, {1: 0x10})) == backups[0]
    assert find_backup_before(backups, AT, None) == backups[1]


@pytest.mark.parametrize(
    ("live", "table", "expected"),
    [
        (survey(), "t", []),
        ({"db": {}}, "t", [("create-table", False)]),
        (survey(rows=0), "t", [("replace-rows", False)]),
        (survey(checksum="b"), "t", [("replace-rows", True)]),
        ({}, "", [("create-database", False)]),
        ({"db": {}}, "", [("replace-database", True)]),
    ],
)
def test_only_changes_that_replace_data_are_marked_as_overwriting(live, table, expected) -> None:
    """Only those need a second person's approval."""
    assert [(entry.action, entry.overwrites) for entry in plan_changes(survey(), live, table)] == expected


def test_table_whose_columns_changed_is_refused() -> None:
    """Old rows are not loaded into a different schema."""
    with raises_code(GateRefused, "restore-schema-changed"):
        plan_changes(survey(), survey(columns=["id text"]), "t")


def test_comparison_without_a_primary_is_unknown() -> None:
    """An unreachable primary does not mean that the table is missing."""
    assert [entry.state for entry in compare_tables(survey(), None)] == ["unknown"]


def test_digest_follows_restored_rows_and_not_live_ones() -> None:
    """Clients may keep writing while the second person reviews the plan."""
    pairs = ((survey(), survey(rows=4)), (survey(), survey(rows=5)), (survey(checksum="b"), survey(rows=4)))
    first, later, other = (compute_plan_digest("s", AT, plan_changes(then, now, "t")) for then, now in pairs)

    assert first == later != other


@pytest.mark.parametrize("restored", [{"db": {}}, survey() | {"other": survey()["db"]}])
def test_table_in_no_or_several_databases_is_refused(restored) -> None:
    """The operator must name the database."""
    with pytest.raises(InputInvalid):
        select_requested(restored, "", "t")
