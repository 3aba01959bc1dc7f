"""The table of docs/examples.md; `python -m tests.docs.examples` brings it up to date."""

from __future__ import annotations

import re
from typing import Any

from tests.docs.drills import table
from tests.house.sources import ROOT
from topology.assess.assessment import assess_cloud
from topology.assess.document import serialize_assessment
from topology.load import load_cloud
from topology.model import Cloud, SiteRole
from topology.review.context import ReviewContext

PAGE = ROOT / "docs" / "examples.md"
PART = re.compile(r"<!-- made: clouds -->\n.*?<!-- /made -->", re.DOTALL)
CLOUDS = {
    "quanzhou.yaml": "two active sites in one city and a remote one; the file that explains every section",
    "quanzhou-data.yaml": "five data stores, each with its own promise; a zone for each of four kinds of user",
    "guizhou.yaml": "seven clouds on one base",
    "hangzhou.yaml": "a database for each system, all backed up to another city",
    "zhejiang": "a folder: 3,340 offices, and a portal that loses nothing",
    "cma.yaml": "measurements without pause, a network for the instruments, read-mostly services",
    "jinan.yaml": "small servers that are paid by use",
    "zhoushan.yaml": "two networks on one base, four databases that all share, quotas by department",
    "ouhai.yaml": "a district of fixed size: three templates, one site; the file to begin with",
}
"""What each shows, by its path under topology/."""


def clouds() -> str:
    """Return the table: what each cloud shows, how large it is, what `govcloud assess` says of it."""
    heads = ("cloud", "shows", "active + DR sites", "departments", "servers", "survives, of all single failures")
    return table(heads, (_row(name, shows) for name, shows in CLOUDS.items()))


def _row(name: str, shows: str) -> tuple[str, ...]:
    cloud = load_cloud(ROOT / "topology" / name)
    active = sum(site.role is SiteRole.ACTIVE for site in cloud.sites.values())
    servers = sum(one.servers for one in ReviewContext(cloud).server_sets)
    sites = f"{active} + {len(cloud.sites) - active}"
    return (
        f"[{cloud.name}](../topology/{name})",
        shows,
        sites,
        f"{len(cloud.departments):,}",
        f"{servers:,}",
        _survives(cloud),
    )


def _survives(cloud: Cloud) -> str:
    found = serialize_assessment(assess_cloud(cloud, {}))
    singles = found["singles"]
    ends = [row["parts"] for row in found["failures"] if row["grade"] != "kept"]
    lost = [f"the {parts[0]['kind']} {parts[0]['name']}" for parts in ends if parts[0]["kind"] != "host"]
    alone = sum(map(_servers, (parts[0] for parts in ends if parts[0]["kind"] == "host")))
    lost += [f"any of {alone:,} servers that are alone"] * bool(alone)
    return f"{singles['kept']:,} of {singles['total']:,}; not the loss of {', or of '.join(lost)}"


def _servers(host: dict[str, Any]) -> int:
    return len(host["any_of"]) if host["service"] else len(host["any_of"]) * int(host["number"])


def refreshed(text: str) -> str:
    """Return the page with its table as the clouds are now."""
    return PART.sub(lambda _: f"<!-- made: clouds -->\n{clouds()}\n<!-- /made -->", text)


if __name__ == "__main__":
    PAGE.write_text(refreshed(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
