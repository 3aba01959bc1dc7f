"""Two fake sites."""

from pathlib import Path

import pytest

from tests.operations.protection.two_sites import TwoSites


@pytest.fixture
def sites(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> TwoSites:
    return TwoSites(tmp_path, monkeypatch)
