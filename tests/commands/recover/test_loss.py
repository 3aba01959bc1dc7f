"""What the approver of a plan signs about a strict database: a proof that nothing is lost, or commits at one site."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from dr_drills.drills.planning import DrillOptions
from dr_drills.evidence.approvals.plan_file import read_plan_file
from dr_drills.failover.observe.loss import DataLossEstimate
from dr_drills.recovery import planning
from tests.commands.recover.test_run import NEWEST, FakeInspector
from tests.dr_drills.repair.model import SERVICE, ModelCloud
from tests.topology.planning.test_recovery import STATES


@pytest.fixture
def strict_cloud(tmp_path, monkeypatch):
    def set_up(situation):
        city = FakeInspector(ModelCloud.from_truth(STATES[situation][0]), tmp_path, monkeypatch)
        state = city.observe()
        state = replace(state, worlds={SERVICE: replace(state.worlds[SERVICE], needs_partner=True)})
        city.observe = lambda: state
        return city

    return set_up


def read_plan(city, **options):
    way_out = json.loads(city.recover(plan_only=True, as_json=True, **options)[1])["way_out"]
    return way_out and read_plan_file(Path(way_out["plan_file"]))


def list_rules(plan):
    return [step["rule"] for step in plan.content["steps"]]


def test_signed_proof_counts_only_while_the_dr_site_still_has_it(strict_cloud, monkeypatch):
    """An approval of a possible loss still covers a promotion that has since been proved lossless."""
    city = strict_cloud("city-lost")

    def plan(*, is_lossless, signed=""):
        estimate = DataLossEstimate(NEWEST, is_lossless=is_lossless, service=SERVICE)
        monkeypatch.setattr(planning, "_estimate_data_loss", lambda *_: estimate)
        return read_plan(city, drill_options=DrillOptions(plan=signed))

    proved, unproved = plan(is_lossless=True), plan(is_lossless=False)

    assert [one.content["stated_loss"].get("lossless") for one in (proved, unproved)] == [[SERVICE], None]
    assert plan(is_lossless=False, signed=proved.digest).digest == unproved.digest
    assert plan(is_lossless=True, signed=unproved.digest).digest == unproved.digest


def test_primary_commits_alone_only_on_request_and_without_a_standby(strict_cloud):
    """The plan has a file to sign, so it needs a second person."""
    assert read_plan(strict_cloud("site-lost")) is None
    assert read_plan(strict_cloud("well"), alone=True) is None
    assert list_rules(read_plan(strict_cloud("site-lost"), alone=True))[0] == "serve-alone"


def test_takeover_of_a_strict_database_waives_its_second_site(strict_cloud):
    """Otherwise its test write would wait for the sites that the plan has just stopped."""
    assert list_rules(read_plan(strict_cloud("majority-lost")))[-2:] == ["serve-alone", "verify-write"]
