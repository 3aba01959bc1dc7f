"""Tests of the rules that judge changes to existing servers and to whole-server copies."""

from pathlib import Path
from typing import Any

import pytest

from commands.assess.change_verdict import plan_stacks
from tests.topology.change_rules.prefecture import TODAY
from tests.topology.estate_town import (
    ARCHIVE,
    CLINIC,
    DECLARED_SERVERS,
    ESTATE_TOWN,
    REGISTRY,
    make_server_id,
    write_estate_town,
)
from topology.changes.review import ReviewSettings, review_change
from topology.diagnostics.findings import Severity

HEALTH = ESTATE_TOWN["departments"]["health"]
FIRST, SECOND = HEALTH["applications"]["registry"]["servers"]
RECORDS = "departments.health.applications.records"
BASE = {
    **DECLARED_SERVERS,
    "sites.north": ESTATE_TOWN["sites"]["west"] | {"city": "farther", "openstack": "north"},
    "sites.north.images": {"debian-12": "debian"},
    "links.+": ESTATE_TOWN["links"][0] | {"between": ["east", "north"]},
    f"{REGISTRY}.protect": {"to": "west", "consistency": "pause"},
}
MOVED = HEALTH["applications"]["registry"] | {"protect": BASE[f"{REGISTRY}.protect"]}
COPY_CASES: dict[str, tuple[dict[str, Any], list[str]]] = {
    "no-protect": ({f"{REGISTRY}.protect": None}, [f"T722 {REGISTRY}.protect"]),
    "no-protect-declared": ({f"{CLINIC}.protect": None}, [f"T722 {CLINIC}.protect"]),
    "dropped-server": ({f"{REGISTRY}.servers": [FIRST]}, [f"T722 {REGISTRY}.servers"]),
    "dropped-application": ({REGISTRY: None}, [f"T722 {REGISTRY}"]),
    "moved-to-unprotected": (
        {f"{REGISTRY}.servers": [FIRST], f"{ARCHIVE}.servers.+": SECOND},
        [f"T722 {REGISTRY}.servers"],
    ),
    "rarer": ({f"{REGISTRY}.protect.every": "301s"}, [f"T722 {REGISTRY}.protect.every"]),
    "shorter": ({f"{REGISTRY}.protect.keep": "6d"}, [f"T723 {REGISTRY}.protect.keep"]),
    "other-target": ({f"{REGISTRY}.protect.to": "north"}, [f"T722 {REGISTRY}.protect.to"]),
    "no-pause": ({f"{REGISTRY}.protect.consistency": None}, [f"T722 {REGISTRY}.protect.consistency"]),
    "pause": ({f"{CLINIC}.protect.consistency": "pause"}, [f"T741 {CLINIC}.protect.consistency"]),
    "longer-pause": ({f"{REGISTRY}.protect.max_pause": "31s"}, [f"T741 {REGISTRY}.protect.max_pause"]),
    "another-paused-server": ({f"{REGISTRY}.servers.+": make_server_id(9)}, [f"T741 {REGISTRY}.protect.consistency"]),
    "slower": ({f"{REGISTRY}.protect.bandwidth_mbps": 10}, [f"T722 {REGISTRY}.protect.bandwidth_mbps note"]),
    "no-ceph": ({"sites.east.ceph": None}, ["T722 sites.east.ceph"]),
    "existing-over-a-stack": ({"departments.schools.existing": {"north": "b2"}}, ["T703 departments.schools.existing"]),
    "renamed-and-shorter": (
        {REGISTRY: None, RECORDS: MOVED | {"renamed_from": "registry"}, f"{RECORDS}.protect.keep": "6d"},
        [f"T723 {RECORDS}.protect.keep"],
    ),
    "renamed": ({REGISTRY: None, RECORDS: MOVED | {"renamed_from": "registry"}}, []),
    "regrouped": ({REGISTRY: None, RECORDS: MOVED}, []),
    "reordered": ({f"{REGISTRY}.servers": [SECOND, FIRST]}, []),
    "stricter": ({f"{REGISTRY}.protect.every": "5m", f"{REGISTRY}.protect.keep": "8d"}, []),
    "newly-protected": ({f"{ARCHIVE}.protect": {"to": "west"}}, []),
    "dropped-unprotected": ({ARCHIVE: None}, []),
}


@pytest.mark.parametrize("name", COPY_CASES)
def test_change_to_copies_has_exactly_its_findings(name: str, tmp_path: Path) -> None:
    """Removing `protect` also worsens the assessment, which is checked apart from these findings."""
    edits, expected = COPY_CASES[name]
    head, base = write_estate_town(tmp_path / "head", BASE, edits), write_estate_town(tmp_path / "base", BASE)

    findings = review_change(head, base, ReviewSettings("main", TODAY, plan_stacks)).findings

    named = [f"{one.id} {one.path}" + " note" * (one.severity is Severity.NOTE) for one in findings]
    assert [one for one in named if not one.startswith("T724")] == expected
    assert any(one.startswith("T724") for one in named) == name.startswith("no-protect")
