"""Reviews changes to the cloud in prefecture.yaml, without git."""

import copy
import json
from datetime import date
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from commands.assess.change_verdict import plan_stacks
from tests.topology.changes import apply_changes
from topology.addressing.ledger import ledger_path, load_address_plan, write_ledger
from topology.assess.assessment import Assessment, assess_cloud
from topology.changes.review import ChangeReview, ReviewSettings, review_change
from topology.load import load_cloud
from topology.model import Cloud

TODAY = date(2026, 6, 1)


def load_table(name: str) -> Any:
    return yaml.safe_load(Path(__file__).with_name(name).read_text(encoding="utf-8"))


PREFECTURE = load_table("prefecture.yaml")


def write_prefecture(folder: Path, edits: dict[str, Any] | None = None) -> Path:
    data = copy.deepcopy(PREFECTURE)
    apply_changes(data, copy.deepcopy(edits or {}))
    (folder / "images").mkdir(parents=True, exist_ok=True)
    for name in ("debian-12", "debian-13"):
        (folder / "images" / f"{name}.raw").write_text(name, encoding="utf-8")
    path = folder / "prefecture.yaml"
    path.write_text(json.dumps(data, indent=1), encoding="utf-8")
    return path


def record_addresses(path: Path) -> Path:
    """Write the topology's ledger as `deploy` does, and return the ledger's path."""
    write_ledger(ledger_path(path), load_address_plan(load_cloud(path), path).ledger)
    return ledger_path(path)


@cache
def _assess_prefecture() -> Assessment:
    return assess_cloud(Cloud.model_validate(PREFECTURE))


def review_files(head: Path, base: Path, *, with_failures: bool = False) -> ChangeReview:
    """Review a change. An assessment takes most of the time, so by default both revisions share the unedited one."""

    def assess(cloud: Cloud) -> Assessment:
        unedited = _assess_prefecture()
        return assess_cloud(cloud) if with_failures and cloud != unedited.cloud else unedited

    return review_change(head, base, ReviewSettings("main", TODAY, plan_stacks, assess))


def review_edits(
    folder: Path, edits: dict[str, Any], base_edits: dict[str, Any] | None = None, *, with_failures: bool = False
) -> ChangeReview:
    head, base = write_prefecture(folder / "head", edits), write_prefecture(folder / "base", base_edits)
    return review_files(head, base, with_failures=with_failures)


def name_findings(review: ChangeReview) -> list[str]:
    return [f"{finding.id} {finding.path}" for finding in review.findings]
