"""Preflight names what a stock OpenStack lacks for a topology, before anything is created."""

from collections.abc import Collection
from pathlib import Path

import yaml

from lab.stock.layout import GATEWAY
from tests.lab.command import CommandResult
from tests.stock.conftest import STOCK, StockSite

pytestmark = STOCK

SITE = "pier"
LIMIT = 600.0


def write_town(stock: StockSite, folder: Path, without: Collection[str]) -> Path:
    """Write the town as somebody does who leaves out these things of the site."""
    path = stock.write_town(folder)
    content = yaml.safe_load(path.read_text(encoding="utf-8"))
    site = content["sites"][SITE]
    content["sites"][SITE] = {key: value for key, value in site.items() if key not in without}
    if "management" in without:
        del site["access"]["management"]
    path.write_text(yaml.safe_dump(content), encoding="utf-8")
    return path


def remarks(ended: CommandResult) -> dict[str, list[str]]:
    """Return what preflight found, by each check that did not pass."""
    rows = ended.document["sites"][SITE].items()
    return {
        check: [remark["there"]["en"] for remark in row["remarks"]]
        for check, row in rows
        if row["verdict"] not in {"pass", "not needed"}
    }


def test_mismatched_site_is_refused_before_any_change(stock: StockSite, tmp_path: Path) -> None:
    """Preflight reports the role, the network and the route; deploy refuses and creates nothing."""
    town, before = write_town(stock, tmp_path, {"external", "roles", "access"}), stock.census()

    found = remarks(stock.govcloud.run("preflight", town, "--json", expect=1, limit=LIMIT))
    assert found == {
        "P03": ["Keystone has no role manager; existing roles: admin, member, reader"],
        "P04": ["there is no physical network public; existing ones: physnet1"],
        "P09": ["this machine has no route to the site's subnets"],
    }

    refused = stock.govcloud.run("deploy", town, "--until", "build", "--yes", expect=4, limit=LIMIT)
    assert found["P03"][0] in refused.err
    assert found["P04"][0] in refused.err
    assert stock.census() == before


def test_operator_outside_the_management_range_is_reported(stock: StockSite, tmp_path: Path) -> None:
    """The finding gives the operator's source address and the allowed range."""
    town = write_town(stock, tmp_path, {"management"})

    found = remarks(stock.govcloud.run("preflight", town, "--json", expect=1, limit=LIMIT))

    assert found == {
        "P09": [f"this machine connects from {GATEWAY}, but the servers accept SSH only from 10.250.0.0/16"]
    }
