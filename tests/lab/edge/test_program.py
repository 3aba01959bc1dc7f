"""Applying a plan to a site's edge, in a separate namespace."""

import json
import os
from collections.abc import Iterator

import pytest

from lab.commands import run_command
from lab.edge.plan import SiteNetworkPlan
from lab.edge.program import NetworkConfigurator
from lab.namespaces import ensure_namespace

HERE = "10.99.1.1/24"


@pytest.fixture
def edge() -> Iterator[str]:
    name = f"gctest-edge-{os.getpid()}"
    ensure_namespace(name)
    yield name
    run_command("ip", "netns", "delete", name)


@pytest.mark.lab
def test_replacement_network_with_the_same_addresses_gets_the_routes(edge: str) -> None:
    """Routes through the old network's bridge would reach no host."""
    programmer = NetworkConfigurator(edge, f"{edge}.")
    routes = {"10.99.2.0/24": "10.99.1.9"}
    for bridge in ("br-former", "br-new"):
        programmer.apply(SiteNetworkPlan(bridges={bridge: (HERE,)}, routes=routes), "")
        route = json.loads(run_command("ip", "-n", edge, "-j", "route", "show", "10.99.2.0/24"))
        assert [row["dev"] for row in route] == [bridge]
