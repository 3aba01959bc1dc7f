"""Configuring rolls a renewal of secrets out, stage by stage."""

from __future__ import annotations

from dataclasses import replace

import pytest

from govcloud.errors import GateRefused
from govcloud.home import StateDirectory
from playbooks.controller import configure
from playbooks.controller.selection import ConfigureOptions
from tests.playbooks.controller import test_configure
from tests.playbooks.controller.test_configure import APP, BASE, ETCD, SERVERS, Stage, go

pytestmark, home, memory = test_configure.pytestmark, test_configure.home, test_configure.memory


def test_renewal_waits_at_its_stage_for_a_host_that_failed(home: StateDirectory) -> None:
    """A deployment brings that host to the stage and begins no other; asking again finishes the renewal."""
    stage, renew = Stage(), ConfigureOptions(yes=True, secrets_only=True, stages=3)
    go(stage)
    stage.fails = {"App": {"certificates-anxi-1"}}
    assert go(stage, replace(renew, renew=("authority",))).exit_code == 5
    stage.fails, stage.runs = {}, []

    go(stage)
    assert '"announce"' in (home.folder / "secrets.json").read_text()
    go(stage, renew)

    assert [len(hosts) for _, hosts in stage.runs] == [1, len(SERVERS), len(SERVERS)]
    assert '"renewal"' not in (home.folder / "secrets.json").read_text()


def test_renewal_brings_no_change_that_was_not_deployed(home: StateDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    """It is refused before a secret is made."""
    go(Stage())
    before = (home.folder / "secrets.json").read_bytes()
    monkeypatch.setattr(configure, "read_plays", lambda: (BASE, ETCD, replace(APP, digest="another")))

    with pytest.raises(GateRefused, match="not deployed"):
        go(Stage(), ConfigureOptions(yes=True, secrets_only=True, renew=("passwords",), stages=3))
    assert (home.folder / "secrets.json").read_bytes() == before
