"""Renders the table in docs/reference/examples.md; `python -m tests.docs.examples` writes it."""

import re
from typing import Any

from tests.docs.drills import table
from tests.repository.sources import ROOT
from topology.assess.assessment import assess_cloud
from topology.assess.document import serialize_assessment
from topology.load import load_cloud
from topology.model import Cloud, SiteRole
from topology.review.context import ReviewContext

PAGE = ROOT / "docs/reference/examples.md"
PART = re.compile(r"<!-- made: clouds -->\n.*?<!-- /made -->", re.DOTALL)
CLOUDS = {
    "quanzhou.yaml": "Two active sites in one city and a DR site, with a comment on every section",
    "quanzhou-data.yaml": "Five data stores with different objectives, and a zone for each of four kinds of user",
    "guizhou.yaml": "Seven departmental clouds on one shared platform",
    "hangzhou.yaml": "One database per system, each backed up to another city",
    "zhejiang": "A topology directory with 3,340 offices, and a portal with RPO 0",
    "cma.yaml": "Continuous measurement data, a network for instruments, and read-mostly services",
    "jinan.yaml": "Small pay-per-use servers",
    "zhoushan.yaml": "Two networks on one platform, four shared databases, and a department with existing servers",
    "ouhai.yaml": "A district of fixed size with three templates and one site; the simplest example",
}
"""The description of each example, by its path under topology/."""


def clouds() -> str:
    """Return the table with each example's description, size and assessment."""
    heads = ("Cloud", "Demonstrates", "Active + DR sites", "Departments", "Servers", "Single failures survived")
    return table(heads, (_row(name, shows) for name, shows in CLOUDS.items()))


def _row(name: str, shows: str) -> tuple[str, ...]:
    cloud = load_cloud(ROOT / "topology" / name)
    active = sum(site.role is SiteRole.ACTIVE for site in cloud.sites.values())
    servers = sum(one.servers for one in ReviewContext(cloud).server_sets)
    sites = f"{active} + {len(cloud.sites) - active}"
    return (
        f"[{cloud.name}](../../topology/{name})",
        shows,
        sites,
        f"{len(cloud.departments):,}",
        f"{servers:,}",
        _survives(cloud),
    )


def _survives(cloud: Cloud) -> str:
    found = serialize_assessment(assess_cloud(cloud, {}))
    singles, judged = found["singles_if_verified"], {one["name"] for one in found["subjects"] if one["judged"]}
    ends = [
        row["parts"]
        for row in found["failures"]
        if any(
            one["subject"] in judged and one["grade_if_verified"] not in {"kept", "person"} for one in row["outcomes"]
        )
    ]
    lost = [f"the {parts[0]['kind']} {parts[0]['name']}" for parts in ends if parts[0]["kind"] != "host"]
    alone = sum(map(_servers, (parts[0] for parts in ends if parts[0]["kind"] == "host")))
    lost += [f"any of {alone:,} non-redundant servers"] * bool(alone)
    confirmed = found["singles"]["kept"]
    manual = f", and {singles['person']:,} more after an operator's decision" * bool(singles["person"])
    return (
        f"{singles['kept']:,} of {singles['total']:,} ({confirmed:,}){manual}; not the loss of {', or of '.join(lost)}"
    )


def _servers(host: dict[str, Any]) -> int:
    return len(host["any_of"]) if host["service"] else len(host["any_of"]) * int(host["number"])


def refreshed(text: str) -> str:
    """Return the page with a regenerated table."""
    return PART.sub(lambda _: f"<!-- made: clouds -->\n{clouds()}\n<!-- /made -->", text)


if __name__ == "__main__":
    PAGE.write_text(refreshed(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
