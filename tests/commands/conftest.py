"""Fixtures shared by the command tests."""

from __future__ import annotations

from tests.commands.drilltown import topology

__all__ = ["topology"]
