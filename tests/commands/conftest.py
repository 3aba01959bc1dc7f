"""Fixtures shared by the command tests."""

from tests.commands.drilltown import topology

__all__ = ["topology"]
