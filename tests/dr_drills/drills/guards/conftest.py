"""Fixtures for the etcd cluster that holds the stop switch."""

from tests.dr_drills.evidence.journal.conftest import members, trio

__all__ = ["members", "trio"]
