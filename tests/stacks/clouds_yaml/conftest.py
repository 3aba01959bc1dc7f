"""Fixtures that hide the machine's own OpenStack configuration, and a fake site."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.stacks.engine.openstack.fake_site import FakeSite


@pytest.fixture
def site() -> Iterator[FakeSite]:
    fake = FakeSite()
    yield fake
    fake.close()


@pytest.fixture
def clouds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the path of the clouds.yaml to write. The current folder is the first in the search path."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.delenv("OS_CLIENT_CONFIG_FILE", raising=False)
    monkeypatch.delenv("OS_CLIENT_SECURE_FILE", raising=False)
    (tmp_path / "secure.yaml").touch()
    return tmp_path / "clouds.yaml"
