"""What a plan makes of a site's edge, in a namespace of its own."""

from __future__ import annotations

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
def test_network_that_replaces_one_with_its_addresses_has_the_routes(edge: str) -> None:
    """The bridge of the former network has no host behind it; a route over it leads nowhere."""
    programmer = NetworkConfigurator(edge, f"{edge}.")
    routes = {"10.99.2.0/24": "10.99.1.9"}
    for bridge in ("br-former", "br-new"):
        programmer.apply(SiteNetworkPlan(bridges={bridge: (HERE,)}, routes=routes), "")
        route = json.loads(run_command("ip", "-n", edge, "-j", "route", "show", "10.99.2.0/24"))
        assert [row["dev"] for row in route] == [bridge]
