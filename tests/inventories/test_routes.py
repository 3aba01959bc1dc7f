"""The route list for network teams: each subnet with its next hop."""

from collections.abc import Callable, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from commands.deploy.tables import routes_tables
from govcloud.errors import GovcloudError, SiteUnreachable
from govcloud.text import Text
from inventories import routes
from inventories.routes import RoutesReport, list_routes
from tests.inventories.recorded import QUANZHOU
from tests.stacks.commands import open_workspace


def build_report(source: Path, home: Path, query_sites: Callable[..., Mapping[str, Any]], *sites: str) -> RoutesReport:
    environ = {"GOVCLOUD_HOME": str(home)}
    return list_routes(open_workspace(source, environ, sites), environ, lambda _: None, query_sites)


def fail_if_queried(*_: Any) -> Mapping[str, Any]:
    raise AssertionError("no site is asked")


def test_routes_of_an_undeployed_cloud_need_no_site_query(tmp_path: Path) -> None:
    """Every subnet is listed, and none has a next hop."""
    report = build_report(QUANZHOU, tmp_path, fail_if_queried)

    assert len({route.subnet.cidr for route in report.routes}) == len(report.routes) > 10
    assert {(route.built, route.next_hop) for route in report.routes} == {(False, None)}
    assert report.exit_code == 0


def test_routes_can_be_limited_to_one_site(tmp_path: Path) -> None:
    """Each site's network may have its own team."""
    assert {route.subnet.site for route in build_report(QUANZHOU, tmp_path, fail_if_queried, "anxi").routes} == {"anxi"}


@pytest.fixture
def deployed(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give every department routers that are named after its stack."""

    def outputs(stack: str) -> Mapping[str, Any]:
        return {"networks": {zone: {"router": f"{stack}-{zone}"} for zone in ("extranet", "intranet", "private")}}

    monkeypatch.setattr(routes, "stack_output_reader", lambda *_: outputs)


class Neutron:
    """A fake Neutron with the health department's routers, an IPv6-only router and a router without a gateway."""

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


def test_routes_of_a_deployed_cloud_have_the_router_address(deployed: None, tmp_path: Path) -> None:
    """The address comes from Neutron; a missing router leaves the next hop unknown."""

    def query_sites(sites: Mapping[str, str], query: Callable[[str, Any], Any], _: Any) -> Mapping[str, Any]:
        return {site: query(site, Neutron(site)) for site in sites}

    report = build_report(QUANZHOU, tmp_path, query_sites)

    hops = {(route.subnet.department == "health", route.next_hop) for route in report.routes if route.built}
    assert hops == {(True, "198.51.100.7"), (False, None)}
    assert {"198.51.100.7"} < {str(cell) for table in routes_tables(report) for row in table.rows for cell in row}


def test_routes_of_an_unreachable_site_are_deployed_with_unknown_next_hop(deployed: None, tmp_path: Path) -> None:
    """The next hops of the other sites are still listed."""

    def query_sites(sites: Mapping[str, str], query: Callable[[str, Any], Any], _: Any) -> Mapping[str, Any]:
        unreachable: GovcloudError = SiteUnreachable(Text("silent", "无应答"), where="anxi")
        return {site: unreachable if site == "anxi" else query(site, Neutron(site)) for site in sites}

    report = build_report(QUANZHOU, tmp_path, query_sites)

    assert report.exit_code == 5
    assert [error.where for error in report.messages] == ["anxi"]
    document = {(row["site"], row["next_hop"], row["built"]) for row in report.document()["routes"]}
    assert ("anxi", None, True) in document
    assert ("donghai", "198.51.100.7", True) in document
