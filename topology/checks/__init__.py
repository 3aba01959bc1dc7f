"""The validation checks that every topology must pass, one module per topic."""

from itertools import islice
from typing import Any

from topology.checks.application_clients import CLIENTS_CHECK
from topology.checks.application_needs import NEED_CHECKS
from topology.checks.application_probes import PROBE_CHECKS
from topology.checks.application_programs import PROGRAM_CHECKS
from topology.checks.applications import APPLICATION_CHECKS
from topology.checks.billing import BILLING_CHECKS
from topology.checks.containers import CONTAINER_CHECKS
from topology.checks.data_flows import DATA_FLOW_CHECKS
from topology.checks.departments import DEPARTMENT_CHECKS
from topology.checks.drills import DRILL_CHECKS
from topology.checks.network_flows import NETWORK_FLOW_CHECKS
from topology.checks.program_sources import PROGRAM_SOURCE_RULES
from topology.checks.provider import PROVIDER_CHECKS
from topology.checks.references import REFERENCES, find_dangling_references
from topology.checks.renames import RENAME_CHECKS
from topology.checks.servers import SERVER_CHECKS
from topology.checks.services import SERVICE_CHECKS
from topology.checks.sites import SITE_CHECKS
from topology.checks.whole_servers import WHOLE_SERVER_CHECKS
from topology.checks.zones import ZONE_CHECKS
from topology.derived.service_kind import get_kind_spec
from topology.diagnostics.findings import Finding
from topology.diagnostics.rules import MAX_FINDINGS
from topology.kind_names import SERVICE_KIND_NAMES
from topology.language.positions import Places
from topology.model import Cloud

CHECKS = (
    *SITE_CHECKS,
    *PROVIDER_CHECKS,
    *ZONE_CHECKS,
    *SERVER_CHECKS,
    *DEPARTMENT_CHECKS,
    *BILLING_CHECKS,
    *RENAME_CHECKS,
    *SERVICE_CHECKS,
    *APPLICATION_CHECKS,
    CLIENTS_CHECK,
    *WHOLE_SERVER_CHECKS,
    *NEED_CHECKS,
    *DATA_FLOW_CHECKS,
    *PROGRAM_CHECKS,
    *CONTAINER_CHECKS,
    *PROBE_CHECKS,
    *NETWORK_FLOW_CHECKS,
    *DRILL_CHECKS,
    *(row for name in SERVICE_KIND_NAMES for row in get_kind_spec(name).checks),
)
CHECK_RULES = (*(row.rule for row in REFERENCES), *(row.rule for row in CHECKS), *PROGRAM_SOURCE_RULES)


def run_checks(cloud: Cloud | None, data: dict[str, Any], places: Places, *, whole: bool) -> list[Finding]:
    """Run all checks and return their findings.

    References are checked in the raw `data`, and everything else in `cloud`, the part of it that could be parsed.
    `whole` is true if the entire topology was parsed.
    """
    findings = find_dangling_references(data, places)
    if cloud is not None:
        applicable = [check for check in CHECKS if whole or not check.needs_all]
        problems = ((check.rule, problem) for check in applicable for problem in islice(check.run(cloud), MAX_FINDINGS))
        findings += places.make_findings(problems)
    return findings
