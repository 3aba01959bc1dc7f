"""`recover` shows every copy, and what choosing one of them costs."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from commands.recover.copies import build_copy_documents, describe_cost, list_copies
from commands.recover.output import describe_rebuilds
from dr_drills.recovery.planning import RecoveryAssessment, plan_recovery
from inventories.fleet import Fleet
from tests.commands.recover.test_run import SERVICE, build_plan
from tests.dr_drills.failover.observe.copy_space import DR, FIRST, SECOND, SITES, Case, Mysql, Postgresql
from topology.planning.cluster_state import Tristate
from topology.planning.recovery import diagnose_service
from topology.planning.steps import PlanKind

TOOLS = SimpleNamespace(deployed=SimpleNamespace(fleet=Fleet(())))
engines = pytest.mark.parametrize("engine", [Postgresql(), Mysql()], ids=["postgresql", "mysql"])


def observe(engine, second, dr):
    """The primary's host is lost."""
    data, states = ("newest", second, dr), ("host-lost", "stuck", "stuck")
    return engine.observe(Case(dict(zip(SITES, data, strict=True)), dict(zip(SITES, states, strict=True))))


@engines
def test_every_site_is_listed_with_the_newest_copy_first(engine):
    """A site whose server does not respond is listed too."""
    state = observe(engine, "stale", "newest")

    lines, documents = [line.en for line in list_copies(state)], build_copy_documents(state)

    assert [next(site for site in SITES if site in line) for line in lines] == [DR, SECOND, FIRST]
    assert ("00:00:20" in lines[0], "00:00:15" in lines[1]) == (True, True)
    assert {one["site"]: one["newest"] for one in documents} == {SECOND: False, DR: True}


@engines
def test_only_a_staler_choice_has_a_cost(engine):
    """The stale copy lacks five writes."""
    state = observe(engine, "stale", "newest")

    (cost,) = describe_cost("db", state, SECOND)

    assert f" {5 * engine.per_write:,} " in cost.en
    assert list(describe_cost("db", state, DR)) == []


@engines
def test_either_of_two_diverged_copies_has_a_cost(engine):
    """Each has writes that the other lacks."""
    state = observe(engine, "diverged", "newest")

    assert f" {12 * engine.per_write:,} " in next(describe_cost("db", state, DR)).en
    assert f" {10 * engine.per_write:,} " in next(describe_cost("db", state, SECOND)).en


def test_databases_whose_newest_copies_are_at_different_sites_get_a_plan_each(monkeypatch):
    """The plans run one after the other."""
    monkeypatch.setattr(
        "dr_drills.recovery.planning._plan_request",
        lambda _, states, names, request: SimpleNamespace(names=names, to=request.case.to, needs_second_person=False),
    )
    monkeypatch.setattr("dr_drills.recovery.planning._estimate_data_loss", lambda *_: None)
    states = {"records": observe(Postgresql(), "stale", "newest"), "content": observe(Mysql(), "newest", "stale")}

    found = plan_recovery(TOOLS, states, "", lambda _, kind: kind is not PlanKind.RESTART)

    assert {name: one.plan.case.to for name, one in found.diagnoses.items()} == {"records": DR, "content": SECOND}
    assert (found.planned.names, found.planned.to) == (("records",), DR)


@pytest.mark.parametrize(("to", "expected"), [("", Tristate.NO), (SECOND, Tristate.YES)])
def test_dr_ahead_compares_the_dr_replica_with_the_chosen_copy(monkeypatch, to, expected):
    """By default the DR replica is the chosen one."""
    monkeypatch.setattr("dr_drills.recovery.planning._plan_request", build_plan)
    monkeypatch.setattr("dr_drills.recovery.planning._estimate_data_loss", lambda *_: None)
    monkeypatch.setattr("dr_drills.recovery.planning.list_approvers", lambda _: ())
    states = {SERVICE: observe(Postgresql(), "stale", "newest")}

    assert plan_recovery(TOOLS, states, to, lambda _, kind: kind is not PlanKind.RESTART).dr_ahead == {
        SERVICE: expected
    }


@engines
@pytest.mark.parametrize("dr", ["newest", "stale", "empty"])
def test_rebuild_is_suggested_only_without_a_readable_copy(engine, dr):
    """No server is primary in any of the cases."""
    state = observe(engine, "empty", dr)
    assessment = RecoveryAssessment({"db": diagnose_service(state)}, states={"db": state})

    lines = [line.en for line in describe_rebuilds(assessment, Path("city.yaml"))]

    assert not assessment.diagnoses["db"].leader
    assert any("--rebuild" in line for line in lines) == (dr == "empty")
