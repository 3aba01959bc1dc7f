"""A mover, and a lease on it."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from playbooks.host.disks.calls import Lease
from tests.playbooks.host.disks.movers import LocalMovers


@pytest.fixture
def movers(tmp_path: Path) -> LocalMovers:
    return LocalMovers(tmp_path)


@pytest.fixture
def lease(movers: LocalMovers) -> Iterator[Lease]:
    with movers.hold() as held:
        yield held
