"""Tests of reading host keys before the first configuration."""

import base64
from pathlib import Path
from threading import Event
from unittest.mock import MagicMock

import pytest

from govcloud.text import Text
from inventories.hostkeys import BEGIN, END, KnownHosts
from inventories.loading import KNOWN_HOSTS
from playbooks.controller import login
from tests.inventories.recorded import quanzhou

KEY = "ssh-ed25519 " + base64.b64encode(b"\0\0\0\x0bssh-ed25519" + bytes(36)).decode()


def test_keys_outlive_the_console_log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A server whose console stays silent is named, and does not fail the run."""
    monkeypatch.setattr(login, "EARLY_IDLE_TIMEOUT_S", 1e-9)
    hosts, notes = quanzhou(), list[Text]()
    loaded = MagicMock(registry=hosts, cloud=hosts.cloud, **{"home.folder": tmp_path})
    loaded.deployed.servers = {"quorum-anxi-1": "booted", "files-anxi-1": "silent"}
    consoles = {"booted": f"{BEGIN}\n{KEY}\n{END}\n", "silent": ""}

    for _ in range(2):
        login.save_new_host_keys(loaded, Event(), notes.append, lambda _: consoles.__getitem__)
        consoles["booted"] = ""

    assert {one.host: one.keys for one in KnownHosts(tmp_path / KNOWN_HOSTS).read().values()} == {
        "quorum-anxi-1": (KEY,)
    }
    assert "keys of files-anxi-1 are" in notes[-1].en
