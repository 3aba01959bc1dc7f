"""Tests of the security and operations review: each rule reports its mistake and spares the nearest harmless case."""

import re
from pathlib import Path
from typing import Any

import pytest

from stacks.duties import party_groups
from tests.topology.changes import load_cases
from tests.topology.prefecture import review_prefecture, write_prefecture
from topology.diagnostics.findings import Severity
from topology.load import load_cloud
from topology.model import Accepted
from topology.review.run import REVIEW_RULES


def test_unchanged_prefecture_has_no_findings(tmp_path: Path) -> None:
    """Every finding in the other tests is therefore caused by their change."""
    assert review_prefecture(tmp_path, {}) == []


@pytest.mark.usefixtures("cached_schedules")
@pytest.mark.parametrize("case", load_cases("operations"), ids=lambda case: case["rule"])
def test_rule_reports_its_mistake_but_not_the_near_miss(case: dict[str, Any], tmp_path: Path) -> None:
    """The finding has both languages and a path that `accepted` can name. The near miss is reviewed, not refused."""
    failed = [one for one in review_prefecture(tmp_path, case["fails"]) if one.id == case["rule"]]
    passed = review_prefecture(tmp_path, case["passes"])

    assert failed
    assert [one for one in passed if one.id == case["rule"] or one.severity is Severity.ERROR] == []
    for one in failed:
        assert one.message.en
        assert one.fix.en
        assert re.search("[\u4e00-\u9fff]", one.message.zh)
        assert re.search("[\u4e00-\u9fff]", one.fix.zh)
        Accepted.model_validate({"finding": one.id, "at": one.path, "reason": {}, "until": "2030-01-01"})


def test_new_rules_are_never_errors() -> None:
    """Topologies that earlier releases accepted must still deploy."""
    assert Severity.ERROR not in {one.rule.severity for one in REVIEW_RULES if one.rule.id.startswith("T8")}


@pytest.mark.parametrize("duty", ["supervise", "operate"])
def test_group_name_limit_matches_the_deployed_groups(duty: Any, tmp_path: Path) -> None:
    """The rule builds the group's name itself, so it is compared with the name that the stacks create."""
    changes = {"cloud": "c" * 31, f"duties.{duty}": {"p" * length: {} for length in range(20, 28)}}

    reported = [one.path for one in review_prefecture(tmp_path, changes) if one.id == "T817"]
    groups = party_groups(load_cloud(write_prefecture(tmp_path, changes)), duty)

    assert reported == [f"duties.{duty}.{group.rpartition('-')[2]}" for group in groups if len(group) > 64] != []
