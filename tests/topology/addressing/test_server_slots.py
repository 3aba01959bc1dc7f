"""Tests that a service's server keeps its address when other servers are added or removed."""

import pytest

from govcloud.errors import TopologyInvalid
from tests.repository.sources import ROOT
from tests.stacks import small
from topology.addressing.addresses import plan_addresses
from topology.addressing.ledger_text import parse_ledger, render_ledger
from topology.addressing.slots import AddressLedger
from topology.load import load_cloud


def plan_ledger(before: AddressLedger | None, **counts: int) -> AddressLedger:
    """Return the rendered and re-parsed ledger for the given number of servers per service in one subnet."""
    services = {name: {"kind": "app", "department": "data", "placement": {"east": n}} for name, n in counts.items()}
    return parse_ledger(
        render_ledger(plan_addresses(small.cloud(small.topology() | {"services": services}), before).ledger), "ledger"
    )[0]


def test_adding_or_removing_a_server_moves_no_other() -> None:
    """Without the ledger, hash collisions between names would move addresses."""
    few, many = plan_ledger(None, records=1, quorum=4), plan_ledger(None, records=4, quorum=4)

    assert not few.servers.items() <= many.servers.items()
    assert few.servers.items() < plan_ledger(few, records=4, quorum=4).servers.items()
    assert plan_ledger(many, records=1, quorum=4).servers.items() < many.servers.items()


def test_address_of_a_removed_server_is_reused_last() -> None:
    """The old port is deleted only after the new ports are created."""
    old = plan_ledger(None, records=4)

    assert not set(old.servers.values()) & set(plan_ledger(old, quorum=4).servers.values())
    assert not set(old.servers.values()) & set(plan_ledger(old, quorum=8).servers.values())
    assert len(set(plan_ledger(old, quorum=30, other=28).servers.values())) == 58


def test_two_servers_with_one_address_are_refused() -> None:
    """A git merge can cause this; the same number in different subnets is valid."""
    parse_ledger(render_ledger(AddressLedger(servers={"d/z/east/a/1": 3, "d/z/west/a/1": 3})), "ledger")
    with pytest.raises(TopologyInvalid) as caught:
        parse_ledger(render_ledger(AddressLedger(servers={"d/z/east/a/1": 3, "d/z/east/b/1": 3})), "ledger")

    assert [finding.id for finding in caught.value.findings] == ["T408"]


def test_format_1_ledger_gains_servers_and_keeps_its_numbers() -> None:
    """The sample is the Quanzhou ledger from commit d2d3bf5."""
    old = parse_ledger((ROOT / "tests/golden/format-1.addresses.yaml").read_text(encoding="utf-8"), "ledger")[0]
    new = plan_addresses(load_cloud(ROOT / "topology/quanzhou.yaml"), old).ledger

    assert not old.servers
    assert render_ledger(new) == (ROOT / "topology/quanzhou.addresses.yaml").read_text(encoding="utf-8")
