"""The preflight check of SSH access through jump hosts, with real sshd processes."""

import shutil
import tempfile
from collections.abc import Iterator
from ipaddress import IPv4Address
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed
from health.preflight import access
from health.verdicts import Verdict
from inventories import jumps
from inventories.source_address import SourceAddressCheck
from tests import bastions
from tests.bastions import SERVER, Bastions
from tests.health.preflight import town

pytestmark = pytest.mark.slow


@pytest.fixture
def jump_hosts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Bastions]:
    """Start two jump hosts with known host keys; the second is in the server's network."""
    with bastions.raised(tmp_path) as started:
        runtime_dir = Path(tempfile.mkdtemp(dir="/dev/shm", prefix="gc-"))
        monkeypatch.setattr(jumps, "USER_SSH_CONFIGS", (str(started.folder / "config"),))
        monkeypatch.setattr(access, "create_runtime_dir", lambda *_: runtime_dir)
        yield started
        bastions.end_connections(runtime_dir)
        shutil.rmtree(runtime_dir)


def check_access(jump_hosts: Bastions, management: str) -> SourceAddressCheck | Exception:
    """Check access to a site behind the jump hosts, whose servers accept operators from `management`."""
    settings = {"jump": list(jump_hosts.jumps), "management": management}
    return access.find_access_source(town.needs({f"sites/{town.SITE}/access": settings}))


def test_source_address_is_that_of_the_last_jump_host(jump_hosts: Bastions, monkeypatch: pytest.MonkeyPatch) -> None:
    """The verdict is unknown if that jump host has no route to the servers."""
    origin = check_access(jump_hosts, "127.0.0.0/8")
    assert isinstance(origin, SourceAddressCheck)
    assert (origin.address, origin.is_allowed) == (None, None)
    needs = town.needs({f"sites/{town.SITE}/access": {"jump": list(jump_hosts.jumps)}})
    assert town.result("P09", needs, origin=origin).verdict is Verdict.UNKNOWN

    query = access.query_jump_source_address
    monkeypatch.setattr(access, "query_jump_source_address", lambda jump, _: query(jump, IPv4Address(SERVER)))
    for management, verdict in (("127.0.0.0/8", Verdict.PASS), ("192.0.2.0/24", Verdict.FAIL)):
        origin = check_access(jump_hosts, management)
        assert town.result("P09", needs, origin=origin).verdict is verdict


def test_unknown_jump_host_key_fails_with_a_fix(jump_hosts: Bastions) -> None:
    """The fix is an ssh command that accepts the key."""
    jump_hosts.know("first")
    origin = check_access(jump_hosts, "127.0.0.0/8")
    assert isinstance(origin, OutsideFailed)
    result = town.result("P09", town.needs(), origin=origin)
    assert result.verdict is Verdict.FAIL
    assert "known_hosts" in result.problems[0].observed.en
    assert "ssh " in result.problems[0].fix.en


def test_jump_host_that_forbids_forwarding_fails(jump_hosts: Bastions) -> None:
    """The login to it works, and no server exists yet."""
    with jump_hosts.configured("second", "AllowTcpForwarding no"):
        origin = check_access(jump_hosts, "127.0.0.0/8")
    assert isinstance(origin, OutsideFailed)
    assert origin.code == "jump-forwarding-prohibited"
