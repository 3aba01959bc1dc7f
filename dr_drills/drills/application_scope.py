"""Which applications a drill affects, and which of them the operator has excluded from the measurement."""

from __future__ import annotations

from collections.abc import Collection

from dr_drills.drills.guards.policy import compute_impact
from dr_drills.drills.planning import PlannedDrill
from govcloud.errors import WrongUsage
from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.rehearsals import add_dependents


def build_scope_facts(planned: PlannedDrill, excluded: Collection[str]) -> dict[str, list[str]]:
    """Return the `run-began` fields that list the affected and the excluded applications. Raises WrongUsage."""
    cloud = planned.connection.cloud
    names = {name: one.name for one in list_applications(cloud) for name in (one.name, one.current_name)}
    if unknown := ", ".join(sorted(set(excluded) - names.keys())):
        listing = f"govcloud app list {planned.connection.path}"
        raise WrongUsage(
            Text(f"unknown application: {unknown}", f"没有此应用：{unknown}"),
            code="drill-application-unknown",
            where="--exclude-application",
            fix=Text(f"use a name from: {listing}", f"请使用以下命令列出的名称：{listing}"),
        )
    facts = {"excluded_applications": sorted({names[name] for name in excluded})}
    if planned.resolved.scenario.is_recovery:
        return facts
    # A drill without faults, such as a switchover, still interrupts the users of the databases that it moves.
    moved = add_dependents(cloud, {"service": {step.service for step in planned.steps}})["service"]
    affected = set(moved).union(*compute_impact(planned).values())
    return {**facts, "affected_applications": sorted(affected & set(names.values()))}
