"""Runs all review rules on a topology change, and converts their warnings to findings."""

from collections.abc import Callable, Iterable, Iterator

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.addressing.addresses import AddressPlan
from topology.changes.addresses import find_moved_addresses
from topology.changes.artifacts import find_mismatched_artifacts
from topology.changes.billing import find_billing_changes
from topology.changes.change import CloudRevision, Harm, TopologyChange
from topology.changes.commands import find_changed_commands
from topology.changes.data_flows import find_changed_data_flows
from topology.changes.deletions import find_deletions
from topology.changes.drills import find_fewer_drills
from topology.changes.exposure import find_changed_exposure
from topology.changes.guard_rails import find_weaker_guard_rails
from topology.changes.infrastructure import find_weaker_infrastructure
from topology.changes.network_flows import find_changed_network_flows
from topology.changes.objectives import find_weaker_objectives
from topology.changes.oversight import find_weaker_oversight
from topology.changes.programs import find_disconnected_needs
from topology.changes.replacements import find_replacements
from topology.changes.rules import REFUSED_CHANGE
from topology.changes.sizes import find_sharp_cuts, find_unlimited_storage
from topology.changes.whole_servers import find_weaker_copies
from topology.diagnostics.findings import Finding, Severity
from topology.diagnostics.rules import Path, format_path
from topology.language.positions import Places
from topology.model import Cloud

StackPlanner = Callable[[Cloud, AddressPlan], object]
"""A function that derives a cloud's Pulumi stacks as `deploy` does, or raises InputInvalid. The caller supplies it."""

_FINDERS = (
    find_deletions,
    find_replacements,
    find_changed_data_flows,
    find_moved_addresses,
    find_weaker_objectives,
    find_weaker_copies,
    find_weaker_infrastructure,
    find_changed_exposure,
    find_changed_network_flows,
    find_weaker_oversight,
    find_fewer_drills,
    find_sharp_cuts,
    find_billing_changes,
    find_mismatched_artifacts,
    find_disconnected_needs,
    find_unlimited_storage,
    find_weaker_guard_rails,
    find_changed_commands,
)


def find_harm(change: TopologyChange, plan_stacks: StackPlanner | None = None) -> Iterator[Harm]:
    """Yield the harmful consequences of a topology change from all review rules except the failure assessment."""
    for find in _FINDERS:
        yield from find(change)
    if plan_stacks and (error := _try_planning(plan_stacks, change.head)):
        earlier = _try_planning(plan_stacks, change.base)
        if earlier is None or (earlier.code, earlier.where) != (error.code, error.where):
            message = Text(f"deploy will refuse the topology: {error.what.en}", f"部署将拒绝该拓扑：{error.what.zh}")
            yield Harm(REFUSED_CHANGE, ("departments",), message, error.fix)


def _try_planning(plan_stacks: StackPlanner, revision: CloudRevision) -> InputInvalid | None:
    try:
        plan_stacks(revision.cloud, revision.addresses)
    except InputInvalid as error:
        return error
    except ValueError:  # servers in an edge zone have no subnet, which the design review reports as an error
        return None
    return None


def build_findings(harms: Iterable[Harm], places: Places) -> list[Finding]:
    """Convert the warnings about a topology change to findings, worst first.

    There is one finding per rule and topology path, so that one `accepted` entry acknowledges one finding.
    """
    grouped: dict[tuple[str, Path], list[Harm]] = {}
    # Notes come last, so that a note never hides a warning at the same path.
    for harm in sorted(dict.fromkeys(harms), key=lambda one: one.rule.severity is Severity.NOTE):
        grouped.setdefault((harm.rule.id, harm.path), []).append(harm)
    findings = []
    for first, *others in grouped.values():
        message, more = first.message, len(others)
        if more:
            message = Text(f"{message.en} (and {more} more like it)", f"{message.zh}（另有 {more} 处类似）")
        fix = _advise(first, format_path(places.resolve_path(first.path)))
        findings.append(places.make_key_finding(first.rule, first.path, message, fix))
    return sorted(findings, key=lambda finding: (finding.severity is Severity.NOTE, finding.id))


def _advise(harm: Harm, at: str) -> Text:
    if harm.rule.severity is Severity.NOTE:
        return harm.advice
    entry, (en, zh) = f"finding: {harm.rule.id}, at: {at}", harm.advice
    acknowledge = Text(
        f'if this is intended, add to `accepted`: {{{entry}, reason: {{en: WHY}}, until: "YYYY-MM-DD"}}',
        f'如确属有意，请在 `accepted` 中添加：{{{entry}, reason: {{zh: 理由}}, until: "YYYY-MM-DD"}}',
    )
    return Text(f"{en}; {acknowledge.en}", f"{zh}；{acknowledge.zh}") if en else acknowledge
