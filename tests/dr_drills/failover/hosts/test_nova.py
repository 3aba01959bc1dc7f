"""Tests that a server counts as off only when Nova reports it shut off."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from dr_drills.failover.hosts.nova import NovaPower, NovaServerRef
from govcloud.errors import GovcloudError
from tests.dr_drills.error_codes import raises_code
from tests.stacks.engine.openstack.fake_site import FakeSite, Reply, answer

PATH = "/compute/servers/id-1"
ACTION = f"{PATH}/action"


def server_reply(status: str, power: int, task: str | None = None) -> Reply:
    """Return Nova's response for a server in this state."""
    server = {"id": "id-1", "status": status, "OS-EXT-STS:power_state": power, "OS-EXT-STS:task_state": task}
    return answer(200, {"server": server})


RUNNING, STOPPING, OFF = (
    server_reply("ACTIVE", 1),
    server_reply("ACTIVE", 1, "powering-off"),
    server_reply("SHUTOFF", 4),
)


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeSite]:
    fake = FakeSite()
    auth = {"auth_url": f"{fake.url}/identity/v3", "username": "admin", "password": "a", "project_name": "admin"}
    auth |= {"user_domain_name": "Default", "project_domain_name": "Default"}
    entry: dict[str, Any] = {"auth": auth, "region_name": "east"}
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {"east": entry}}), encoding="utf-8")
    monkeypatch.setattr("dr_drills.failover.hosts.nova.POLL_INTERVAL_S", 0.01)
    fake.on("POST", ACTION, answer(202))
    yield fake
    fake.close()


@pytest.fixture
def power() -> NovaPower:
    return NovaPower({"db-1": NovaServerRef("east", "id-1")})


def list_actions(site: FakeSite) -> list[Any]:
    return [seen.body for seen in site.seen if seen.method == "POST"]


def test_server_is_stopped_once_and_its_state_read_back(site: FakeSite, power: NovaPower) -> None:
    """That Nova accepted the request does not prove that the server is off."""
    site.on("GET", PATH, RUNNING, RUNNING, STOPPING, STOPPING, OFF)

    assert power.shut_off("db-1")
    assert list_actions(site) == [{"os-stop": None}]
    assert power.off("db-1")
    power.start("db-1")
    assert list_actions(site)[1:] == [{"os-start": None}]


@pytest.mark.parametrize(
    "reply", [RUNNING, STOPPING, server_reply("SHUTOFF", 1), server_reply("SHUTOFF", 4, "powering-on")]
)
def test_server_in_any_other_state_is_not_off(
    site: FakeSite, power: NovaPower, reply: Reply, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nova may have lost contact with a hypervisor that still runs the server."""
    monkeypatch.setattr("dr_drills.failover.hosts.nova.SHUTDOWN_TIMEOUT_S", 0.1)
    site.on("GET", PATH, reply)

    assert not power.off("db-1")
    assert not power.shut_off("db-1")


def test_unknown_server_or_unreachable_site_raises(site: FakeSite, power: NovaPower) -> None:
    """Neither is reported as a server that is off."""
    with raises_code(GovcloudError, "nova-server-unknown"):
        power.off("db-2")
    with pytest.raises(GovcloudError):
        power.off("db-1")
    site.close()
    with pytest.raises(GovcloudError):
        NovaPower({"db-1": NovaServerRef("east", "id-1")}).shut_off("db-1")


@pytest.mark.parametrize(
    ("reply", "status"),
    [
        (RUNNING, "ACTIVE"),
        (OFF, "SHUTOFF"),
        (server_reply("SHUTOFF", 4, "powering-on"), "powering-on"),
        (answer(404), "DELETED"),
    ],
)
def test_status_distinguishes_stopped_starting_and_deleted_servers(
    site: FakeSite, power: NovaPower, reply: Reply, status: str
) -> None:
    """They need a start, a wait and a deployment respectively."""
    site.on("GET", PATH, reply)

    assert power.read_status("db-1") == status
