"""Fixtures for the etcd cluster that holds a drill's journal."""

from tests.dr_drills.evidence.journal.conftest import members, trio

__all__ = ["members", "trio"]
