"""How old a full backup may be."""

from __future__ import annotations

import pytest

from health.backups import HOUR, BackupView, _recent
from health.probes.exporter import Backup


@pytest.mark.parametrize(("often", "hours", "old"), [("daily", 47, 0), ("daily", 49, 1), ("weekly", 49, 0)])
def test_full_backup_is_old_by_its_tier(often, hours, old) -> None:
    """A tier that asks for one each day is not kept by one each week."""
    view = BackupView("db", "files", "far", Backup(hours * HOUR, 60, 60), full_backup=often)

    assert len(list(_recent(view))) == old
