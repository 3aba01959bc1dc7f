"""Fixtures for the tests of state backends."""

import os

import pytest

from stacks.engine import secrets
from stacks.store import replicated


@pytest.fixture(autouse=True)
def _isolate_from_the_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep the machine's S3 settings away from the tests, and keep a busy machine from looking like a slow replica."""
    for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    monkeypatch.setattr(replicated, "SLOW_REPLICA_GRACE_S", 60.0)


@pytest.fixture
def fast_backend(monkeypatch: pytest.MonkeyPatch) -> None:
    """Skip key stretching and flushing to disk, in tests that run many commands in this process."""
    monkeypatch.setattr(secrets, "_ROUNDS", 1)
    monkeypatch.setattr(os, "fsync", lambda _: None)
