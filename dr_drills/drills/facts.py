"""Builds the data of a run's first journal event: scenario, objectives, site layout and expected steps."""

from __future__ import annotations

from collections.abc import Sequence
from importlib.metadata import PackageNotFoundError, version
from typing import Any

from dr_drills.drills.forecast import PredictedStep
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.report.site_map import describe_sites_and_links
from topology.model import Cloud


def build_run_facts(cloud: Cloud, script: ResolvedScenario, steps: Sequence[PredictedStep]) -> dict[str, Any]:
    """Return the fields of the `run-began` event that come from the topology, the scenario and the plan."""
    scenario = script.scenario
    return {
        "cloud": cloud.name,
        "scenario": scenario.scenario,
        "title": scenario.title.model_dump(),
        "meaning": scenario.meaning.model_dump(),
        "level": script.level,
        "target": script.choice.document(),
        "versions": _read_versions(),
        "expect": {
            "outage": scenario.expect.outage,
            "rto_s": script.outage_limit_s,
            "rpo_s": script.rpo_s,
            "rpo_rows": 0 if scenario.expect.rows == "none" else None,
        },
        "steps": [one.document() for one in steps],
        **describe_sites_and_links(cloud),
        "script": script.document(),
    }


def _read_versions() -> dict[str, str]:
    try:
        return {"govcloud": version("govcloud")}
    except PackageNotFoundError:
        return {}
