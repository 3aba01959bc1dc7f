"""A server is off when its Nova says so, and not before; a site that is silent says nothing."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from dr_drills.failover.hosts.nova import NovaPower, NovaServerRef
from govcloud.errors import GovcloudError
from tests.stacks.engine.openstack.fake_site import FakeSite, Reply, answer

PATH = "/compute/servers/id-1"
ACTION = f"{PATH}/action"


def state(status: str, power: int, task: str | None = None) -> Reply:
    """Return what Nova says of the server."""
    found = {"id": "id-1", "status": status, "OS-EXT-STS:power_state": power, "OS-EXT-STS:task_state": task}
    return answer(200, {"server": found})


RUNS, ENDS, OFF = state("ACTIVE", 1), state("ACTIVE", 1, "powering-off"), state("SHUTOFF", 4)


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeSite]:
    made = FakeSite()
    auth = {"auth_url": f"{made.url}/identity/v3", "username": "admin", "password": "a", "project_name": "admin"}
    auth |= {"user_domain_name": "Default", "project_domain_name": "Default"}
    entry: dict[str, Any] = {"auth": auth, "region_name": "east"}
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {"east": entry}}), encoding="utf-8")
    monkeypatch.setattr("dr_drills.failover.hosts.nova.POLL_INTERVAL_S", 0.01)
    made.on("POST", ACTION, answer(202))
    yield made
    made.close()


@pytest.fixture
def power() -> NovaPower:
    return NovaPower({"db-1": NovaServerRef("east", "id-1")})


def orders(site: FakeSite) -> list[Any]:
    return [seen.body for seen in site.seen if seen.method == "POST"]


def test_server_is_shut_off_once_and_its_state_read_back(site: FakeSite, power: NovaPower) -> None:
    """That Nova took the order is no proof."""
    site.on("GET", PATH, RUNS, RUNS, ENDS, ENDS, OFF)

    assert power.shut_off("db-1")
    assert orders(site) == [{"os-stop": None}]
    assert power.off("db-1")
    power.start("db-1")
    assert orders(site)[1:] == [{"os-start": None}]


@pytest.mark.parametrize("told", [RUNS, ENDS, state("SHUTOFF", 1), state("SHUTOFF", 4, "powering-on")])
def test_server_of_which_nova_says_anything_else_is_not_off(
    site: FakeSite, power: NovaPower, told: Reply, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its host may be dead to Nova and run on."""
    monkeypatch.setattr("dr_drills.failover.hosts.nova.SHUTDOWN_TIMEOUT_S", 0.1)
    site.on("GET", PATH, told)

    assert not power.off("db-1")
    assert not power.shut_off("db-1")


def test_site_that_does_not_answer_says_nothing_of_its_servers(site: FakeSite, power: NovaPower) -> None:
    """Neither does one that never had a server of the host, nor one that knows it no more."""
    with pytest.raises(GovcloudError, match="no server"):
        power.off("db-2")
    with pytest.raises(GovcloudError):
        power.off("db-1")
    site.close()
    with pytest.raises(GovcloudError):
        NovaPower({"db-1": NovaServerRef("east", "id-1")}).shut_off("db-1")


@pytest.mark.parametrize(
    ("reply", "status"),
    [(RUNS, "ACTIVE"), (OFF, "SHUTOFF"), (state("SHUTOFF", 4, "powering-on"), "powering-on"), (answer(404), "DELETED")],
)
def test_status_tells_a_stopped_server_from_a_starting_or_deleted_one(
    site: FakeSite, power: NovaPower, reply: Reply, status: str
) -> None:
    """Each needs something else: a start, patience, or a deployment."""
    site.on("GET", PATH, reply)

    assert power.read_status("db-1") == status
