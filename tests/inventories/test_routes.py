"""Who runs the network is told each subnet with the router that leads to it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from commands.routes import routes_tables
from govcloud.errors import GovcloudError, SiteUnreachable
from govcloud.text import Text
from inventories import routes
from inventories.routes import RoutesReport, list_routes
from tests.inventories.recorded import QUANZHOU


def asked(source: Path, home: Path, ask: Callable[..., Mapping[str, Any]], *sites: str) -> RoutesReport:
    return list_routes(source, sites, {"GOVCLOUD_HOME": str(home)}, lambda _: None, ask)


def nobody(*_: Any) -> Mapping[str, Any]:
    raise AssertionError("no site is asked")


def test_routes_before_the_build_are_planned_and_ask_nobody(tmp_path: Path) -> None:
    """Every subnet is there, and none has a next hop."""
    report = asked(QUANZHOU, tmp_path, nobody)

    assert len({route.subnet.cidr for route in report.routes}) == len(report.routes) > 10
    assert {(route.built, route.next_hop) for route in report.routes} == {(False, None)}
    assert report.exit_code == 0


def test_routes_of_one_site_leave_the_others_out(tmp_path: Path) -> None:
    """One team may run one site's network."""
    assert {route.subnet.site for route in asked(QUANZHOU, tmp_path, nobody, "anxi").routes} == {"anxi"}


@pytest.fixture
def built(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let every department have routers, named after its stack."""

    def outputs(stack: str) -> Mapping[str, Any]:
        return {"networks": {zone: {"router": f"{stack}-{zone}"} for zone in ("extranet", "intranet", "private")}}

    monkeypatch.setattr(routes, "stack_output_reader", lambda *_: outputs)


class Neutron:
    """Has two routers at each site: one with a gateway, one whose gateway is of another version of IP alone."""

    def __init__(self, site: str) -> None:
        self.network = self
        self._site = site

    def routers(self) -> list[Any]:
        def router(name: str, *addresses: str) -> Any:
            info = {"external_fixed_ips": [{"ip_address": address} for address in addresses]}
            return SimpleNamespace(id=name, external_gateway_info=info if addresses else None)

        first = f"quanzhou.{self._site}.health-"
        zones = ("extranet", "intranet", "private")
        return [
            *(router(first + zone, "2001:db8::7", "198.51.100.7") for zone in zones),
            router("other", "2001:db8::8"),
            router("none"),
        ]


def test_routes_of_a_built_cloud_have_the_address_of_the_router(built: None, tmp_path: Path) -> None:
    """It is Neutron's own word; a router that is not there leaves the next hop unknown."""

    def ask(sites: Mapping[str, str], question: Callable[[str, Any], Any], _: Any) -> Mapping[str, Any]:
        return {site: question(site, Neutron(site)) for site in sites}

    report = asked(QUANZHOU, tmp_path, ask)

    hops = {(route.subnet.department == "health", route.next_hop) for route in report.routes if route.built}
    assert hops == {(True, "198.51.100.7"), (False, None)}
    assert {"198.51.100.7"} < {str(cell) for table in routes_tables(report) for row in table.rows for cell in row}


def test_routes_where_a_site_is_dark_say_so_and_are_not_called_planned(built: None, tmp_path: Path) -> None:
    """The other sites' next hops are there nevertheless."""

    def ask(sites: Mapping[str, str], question: Callable[[str, Any], Any], _: Any) -> Mapping[str, Any]:
        dark: GovcloudError = SiteUnreachable(Text("silent", "无应答"), where="anxi")
        return {site: dark if site == "anxi" else question(site, Neutron(site)) for site in sites}

    report = asked(QUANZHOU, tmp_path, ask)

    assert report.exit_code == 5
    assert [error.where for error in report.messages] == ["anxi"]
    document = {(row["site"], row["next_hop"], row["built"]) for row in report.document()["routes"]}
    assert ("anxi", None, True) in document
    assert ("donghai", "198.51.100.7", True) in document
