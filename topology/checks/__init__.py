"""The validation checks that every topology must pass, one module per subject."""

from __future__ import annotations

from itertools import islice
from typing import Any

from topology.checks.departments import DEPARTMENT_CHECKS
from topology.checks.drills import DRILL_CHECKS
from topology.checks.provided import PROVIDED_CHECKS
from topology.checks.references import REFERENCES, dangling
from topology.checks.servers import SERVER_CHECKS
from topology.checks.services import SERVICE_CHECKS
from topology.checks.sites import SITE_CHECKS
from topology.checks.zones import ZONE_CHECKS
from topology.derived.service_kind import kind_of
from topology.diagnostics.findings import Finding
from topology.diagnostics.rules import MAX_FINDINGS
from topology.kinds import NAMES
from topology.language.positions import Places
from topology.model import Cloud

CHECKS = (
    *SITE_CHECKS,
    *PROVIDED_CHECKS,
    *ZONE_CHECKS,
    *SERVER_CHECKS,
    *DEPARTMENT_CHECKS,
    *SERVICE_CHECKS,
    *DRILL_CHECKS,
    *(row for name in NAMES for row in kind_of(name).checks),
)
CHECK_RULES = (*(row.rule for row in REFERENCES), *(row.rule for row in CHECKS))


def check(cloud: Cloud | None, data: dict[str, Any], places: Places, *, whole: bool) -> list[Finding]:
    """Run all checks and return their findings.

    References are checked in the raw `data`, and everything else in `cloud`, the part of it that could be parsed.
    `whole` is true if all of it was parsed.
    """
    findings = dangling(data, places)
    if cloud is not None:
        rows = [row for row in CHECKS if whole or not row.needs_all]
        flaws = ((row.rule, flaw) for row in rows for flaw in islice(row.run(cloud), MAX_FINDINGS))
        findings += [rule.found(places.value(f.path), f.path, f.message, f.fix) for rule, f in flaws]
    return findings
