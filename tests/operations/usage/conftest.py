"""Fixtures shared by the usage tests."""

from tests.operations.usage.county import store

__all__ = ["store"]
