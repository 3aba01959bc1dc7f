"""Tests that fixed addresses beyond the reserved ones change no address of a deployed server."""

from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path

import pytest

from govcloud.home import StateDirectory
from stacks.engine.events import Op
from stacks.engine.secrets import SecretsCipher
from stacks.fixed_ips import fixed_addresses
from stacks.inputs import NetworkInput
from stacks.network import split_pool
from stacks.rollout import embedded
from stacks.rollout.effects import PORT, ServerSize, find_affected_servers
from stacks.rollout.engines import EngineOptions
from stacks.rollout.pool_addresses import keep_pool_addresses, read_pool_addresses
from tests.stacks import small
from tests.stacks.memory import MemorySite
from tests.stacks.recorder import REACH
from tests.stacks.rollout.test_effects import change, stack_changes
from topology.addressing.ledger_text import parse_ledger, render_ledger

STACK = "smallcity.east.data"


@pytest.mark.parametrize("is_routed", [False, True])
def test_new_fixed_addresses_respect_deployed_servers(*, is_routed: bool) -> None:
    """The portal's servers have addresses that new servers would take first. They keep them, fixed or not."""
    data = small.topology()
    before = small.planned(data)[1]
    subnet = before.subnet("extranet", "east", "data")
    pool = {"data-portal-1": str(subnet[-2]), "data-portal-2": str(subnet[-4])}
    data["services"]["citizen-db"]["placement"]["east"] = 12
    data["departments"]["data"]["applications"]["portal"] |= {"port": 443} if is_routed else {}
    cloud, plan = small.planned(data, before.ledger)

    kept = keep_pool_addresses(cloud, plan, before.ledger.servers, lambda stack: pool if stack == STACK else {})

    saved = parse_ledger(render_ledger(kept.ledger), "ledger")[0]
    found = fixed_addresses(*small.planned(data, saved), "data", "extranet", "east")
    assert before.ledger.servers.items() < saved.servers.items()
    assert len({found["citizen-db", number] for number in range(1, 13)} - set(pool.values())) == 12
    assert [found.get(("application.portal", n)) for n in (1, 2)] == ([*pool.values()] if is_routed else [None, None])


def test_pool_leaves_out_fixed_addresses() -> None:
    """A reserved address does not change the pool, so the subnets of existing clouds stay as they are."""
    net = NetworkInput("zone", "name", "10.0.0.0/26", "10.0.0.1", "10.0.0.10", "10.0.0.62")

    assert list(split_pool(net, ["10.0.0.9", "10.1.0.20"])) == [("10.0.0.10", "10.0.0.62")]
    assert list(split_pool(net, ["10.0.0.62", "10.0.0.20", "10.0.0.61"])) == [
        ("10.0.0.10", "10.0.0.19"),
        ("10.0.0.21", "10.0.0.60"),
    ]


@pytest.mark.parametrize(
    ("field", "offset", "effects"),
    [
        ("address", 40, ["refused"]),
        ("address", 4096, []),
        ("pool_address", 0, []),
        ("pool_address", 40, ["readdresses"]),
    ],
)
def test_plan_reports_only_addresses_that_move(field: str, offset: int, effects: list[str]) -> None:
    """A renumbered subnet is reported as a replacement instead."""
    stack = stack_changes(replace(change(PORT, "citizen-db-east-1", op=Op.UPDATE), keys=("fixedIps",)))
    cloud, plan = small.planned()
    old = str(IPv4Address(fixed_addresses(cloud, plan, "data", "extranet", "east")["citizen-db", 1]) + offset)
    was = ServerSize(address=old) if field == "address" else ServerSize(pool_address=old)
    stack = replace(stack, was={"citizen-db-east-1": was}, subnets=(str(plan.subnet("extranet", "east", "data")),))

    assert [one.rule.effect for one in find_affected_servers([stack], lambda _: None)] == effects


@pytest.mark.slow
def test_deployed_subnet_grows_in_place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The state gives the addresses that Neutron chose, and a ninth fixed address only updates the subnet."""
    monkeypatch.setattr(embedded, "read_site_access", lambda _: REACH)
    home, data = StateDirectory(tmp_path, "smallcity"), small.topology()
    home.make()
    engine = embedded.EmbeddedEngine(home.states, SecretsCipher("a passphrase"), MemorySite().connect, tmp_path, 4)
    built = {one.stack: engine.build(one, EngineOptions()) for one in small.shards() if one.site == "east"}
    data["services"]["citizen-db"]["placement"]["east"] = 9

    grown = engine.build(next(one for one in small.shards(data) if one.stack == STACK), EngineOptions())

    servers = built[STACK].outputs["servers"]
    assert read_pool_addresses(home, STACK) == {one["name"]: one["address"] for one in servers if not one["service"]}
    changed = [one for one in grown.changes if one.op not in {Op.SAME, Op.CREATE} and one.type.startswith("openstack:")]
    assert (grown.failures, [(one.op, one.keys) for one in changed]) == ([], [(Op.UPDATE, ("allocationPools",))])
