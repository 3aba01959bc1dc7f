"""Fixtures of the tests of the papers."""

from pathlib import Path

import pytest

from tests.dr_drills.papers.town import Town, create_town


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Town:
    return create_town(tmp_path, monkeypatch)
