"""Configuring rolls a renewal of secrets out, stage by stage."""

from dataclasses import replace

import pytest

from govcloud.errors import GateRefused
from govcloud.home import StateDirectory
from playbooks.controller import configure
from playbooks.controller.selection import ConfigureOptions
from tests.playbooks.controller import test_configure
from tests.playbooks.controller.fakes import APP, BASE, ETCD, SERVERS, FakeAnsible, run_configure

pytestmark, home, memory = test_configure.pytestmark, test_configure.home, test_configure.memory


def test_renewal_waits_at_its_stage_for_a_host_that_failed(home: StateDirectory) -> None:
    """A deployment brings that host to the current stage only; repeating the renewal finishes it."""
    stage, renew = FakeAnsible(), ConfigureOptions(yes=True, secrets_only=True, stages=3)
    run_configure(stage)
    stage.fails = {"App": {"certificates-anxi-1"}}
    assert run_configure(stage, replace(renew, renew=("authority",))).exit_code == 5
    stage.fails, stage.runs = {}, []

    run_configure(stage)
    assert '"announce"' in (home.folder / "secrets.json").read_text()
    run_configure(stage, renew)

    assert [len(hosts) for _, hosts in stage.runs] == [1, len(SERVERS), len(SERVERS)]
    assert '"renewal"' not in (home.folder / "secrets.json").read_text()


def test_renewal_brings_no_change_that_was_not_deployed(home: StateDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    """It is refused before a secret is made."""
    run_configure(FakeAnsible())
    before = (home.folder / "secrets.json").read_bytes()
    monkeypatch.setattr(configure, "read_plays", lambda: (BASE, ETCD, replace(APP, digest="another")))

    with pytest.raises(GateRefused) as caught:
        run_configure(FakeAnsible(), ConfigureOptions(yes=True, secrets_only=True, renew=("passwords",), stages=3))
    assert caught.value.code == "undeployed-host-changes"
    assert (home.folder / "secrets.json").read_bytes() == before
