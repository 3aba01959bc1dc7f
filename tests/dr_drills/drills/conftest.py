"""The consensus store in which a drill's journal is found."""

from __future__ import annotations

from tests.dr_drills.evidence.journal.conftest import members, trio

__all__ = ["members", "trio"]
