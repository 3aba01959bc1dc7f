"""A service server keeps its address while others come and go."""

from __future__ import annotations

import pytest

from govcloud.errors import TopologyInvalid
from tests.house.sources import ROOT
from tests.stacks import small
from topology.addressing.addresses import plan_addresses
from topology.addressing.ledger_text import parse_ledger, render_ledger
from topology.addressing.slots import AddressLedger
from topology.load import load_cloud


def planned(before: AddressLedger | None, **counts: int) -> AddressLedger:
    """Return the ledger for so many servers of each service in one subnet, as it is read from its file."""
    services = {name: {"kind": "app", "department": "data", "placement": {"east": n}} for name, n in counts.items()}
    return parse_ledger(
        render_ledger(plan_addresses(small.cloud(small.topology() | {"services": services}), before).ledger), "ledger"
    )[0]


def test_server_more_or_less_moves_no_other() -> None:
    """Without the ledger it would, as names meet in their hashes."""
    few, many = planned(None, records=1, quorum=4), planned(None, records=4, quorum=4)

    assert not few.servers.items() <= many.servers.items()
    assert few.servers.items() < planned(few, records=4, quorum=4).servers.items()
    assert planned(many, records=1, quorum=4).servers.items() < many.servers.items()


def test_address_of_a_removed_server_is_given_out_last() -> None:
    """Its port is deleted only after the new ones are created."""
    old = planned(None, records=4)

    assert not set(old.servers.values()) & set(planned(old, quorum=4).servers.values())
    assert sorted(planned(old, quorum=8).servers.values()) == list(range(8))


def test_two_servers_with_one_address_are_refused() -> None:
    """A merge can leave that; the same number in another subnet is fine."""
    parse_ledger(render_ledger(AddressLedger(servers={"d/z/east/a/1": 3, "d/z/west/a/1": 3})), "ledger")
    with pytest.raises(TopologyInvalid) as refused:
        parse_ledger(render_ledger(AddressLedger(servers={"d/z/east/a/1": 3, "d/z/east/b/1": 3})), "ledger")

    assert "already held" in refused.value.findings[0].message.en


def test_ledger_of_the_first_format_gets_its_servers_and_moves_nothing() -> None:
    """The sample is Quanzhou's of d2d3bf5."""
    old = parse_ledger((ROOT / "tests/golden/format-1.addresses.yaml").read_text(encoding="utf-8"), "ledger")[0]
    new = plan_addresses(load_cloud(ROOT / "topology/quanzhou.yaml"), old).ledger

    assert not old.servers
    assert render_ledger(new) == (ROOT / "topology/quanzhou.addresses.yaml").read_text(encoding="utf-8")
