"""The way in through jump hosts, with real sshd processes."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from ipaddress import IPv4Address
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed
from health.preflight import access as ways
from health.verdicts import Verdict
from inventories import jumps
from inventories.source_address import SourceAddressCheck
from tests import bastions
from tests.bastions import SERVER, Bastions
from tests.health.preflight import town
from tests.stacks import small

pytestmark = pytest.mark.slow


@pytest.fixture
def there(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Bastions]:
    """Two jump hosts that the operator knows; the second one is in the network of a server."""
    with bastions.raised(tmp_path) as made:
        place = Path(tempfile.mkdtemp(dir="/dev/shm", prefix="gc-"))
        monkeypatch.setattr(jumps, "USER_SSH_CONFIGS", (str(made.folder / "config"),))
        monkeypatch.setattr(ways, "create_runtime_dir", lambda *_: place)
        yield made
        bastions.end_connections(place)
        shutil.rmtree(place)


def entered(there: Bastions, management: str) -> SourceAddressCheck | Exception:
    """Return the way into a site behind the jump hosts, whose servers accept operators from `management`."""
    access = {"jump": list(there.jumps), "management": management}
    return ways.find_access_source(
        *small.planned(town.changed(small.topology(), {f"sites/{town.SITE}/access": access})), town.SITE
    )


def test_way_through_jump_hosts_is_judged_by_what_the_last_one_says(
    there: Bastions, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It tells the address that it sends from; where it has no route, nothing is known."""
    found = entered(there, "127.0.0.0/8")
    assert isinstance(found, SourceAddressCheck)
    assert (found.address, found.is_allowed) == (None, None)
    needs = town.needs({f"sites/{town.SITE}/access": {"jump": list(there.jumps)}})
    assert town.result("P09", needs, origin=found).verdict is Verdict.UNKNOWN

    ask = ways.query_jump_source_address
    monkeypatch.setattr(ways, "query_jump_source_address", lambda jump, _: ask(jump, IPv4Address(SERVER)))
    for management, verdict in (("127.0.0.0/8", Verdict.PASS), ("192.0.2.0/24", Verdict.FAIL)):
        found = entered(there, management)
        assert town.result("P09", needs, origin=found).verdict is verdict


def test_way_through_an_unknown_jump_host_fails_with_what_to_do(there: Bastions) -> None:
    """The reason is ssh's, the remedy a command to type."""
    there.know("first")
    found = entered(there, "127.0.0.0/8")
    assert isinstance(found, OutsideFailed)
    result = town.result("P09", town.needs(), origin=found)
    assert result.verdict is Verdict.FAIL
    assert "known_hosts" in result.problems[0].observed.en
    assert "ssh " in result.problems[0].fix.en
