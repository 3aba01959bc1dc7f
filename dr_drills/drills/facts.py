"""Builds the data of a run's first journal event: scenario, objectives, site layout and expected steps."""

from __future__ import annotations

from collections.abc import Sequence
from importlib.metadata import PackageNotFoundError, version
from typing import Any

from dr_drills.drills.forecast import Foreseen
from dr_drills.drills.script import Script
from dr_drills.evidence.report.centres import layout_of
from topology.model import Cloud


def facts_of(cloud: Cloud, script: Script, steps: Sequence[Foreseen]) -> dict[str, Any]:
    """Return the fields of the `run-began` event that come from the topology, the scenario and the plan."""
    scenario = script.scenario
    return {
        "cloud": cloud.name,
        "scenario": scenario.scenario,
        "title": scenario.title.model_dump(),
        "meaning": scenario.meaning.model_dump(),
        "level": script.level,
        "target": script.choice.document(),
        "versions": _versions(),
        "expect": {
            "outage": scenario.expect.outage,
            "rto_s": script.limit_s,
            "rpo_s": script.rpo_s,
            "rpo_rows": 0 if scenario.expect.rows == "none" else None,
        },
        "steps": [one.document() for one in steps],
        **layout_of(cloud),
        "script": script.document(),
    }


def _versions() -> dict[str, str]:
    try:
        return {"govcloud": version("govcloud")}
    except PackageNotFoundError:
        return {}
