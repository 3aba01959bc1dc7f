"""Tests of what failures do to a department's application, through its own servers and through its needs."""

from pathlib import Path
from typing import Any

import pytest

from tests.topology import protection_town as town
from topology.assess.assessment import assess_cloud
from topology.assess.components import FailureEffect
from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.grading import Grade, GradedOutcome
from topology.assess.outage_phases import MeasuredDuration
from topology.assess.reasons import explain_outcome
from topology.assess.search import FailureSearch
from topology.assess.subjects import list_subjects
from topology.derived.service_kind import get_kind_spec
from topology.formats.assessment_report import AssessmentReport
from topology.model import Cloud

SINGLE_INSTANCE = {**town.MANAGED, "run": "one"}
ASYNCHRONOUS = {"services.db.sync": "none"}


def predict(
    cloud: Cloud, *sites: str, hosts: tuple[tuple[str, str], ...] = (), of: str = "land-permits"
) -> GradedOutcome:
    """Return the outcome when the sites fail, and one host for each (service, site) in `hosts`."""
    subject = next(one for one in list_subjects(cloud) if of in one.members)
    slots = [slot for slot, group in subject.host_groups.items() if (group.service, group.site) in hosts]
    assert len(slots) == len(hosts)
    return FailureSearch(cloud, (), {}).grade_failure(subject, FailureEffect(frozenset(sites), frozenset()), slots)


@pytest.mark.parametrize(
    ("application", "grade", "loss", "exit_code"),
    [
        pytest.param(town.MANAGED, Grade.KEPT, DataLoss.NONE, 0, id="managed"),
        pytest.param(town.SELF_MANAGED, Grade.KEPT, DataLoss.NONE, 0, id="self-managed"),
        pytest.param(town.STATELESS, Grade.KEPT, DataLoss.NONE, 0, id="stateless"),
        pytest.param(town.UNVERIFIED, Grade.UNKNOWN, DataLoss.UNKNOWN, 6, id="unverified"),
        pytest.param({**town.PLAIN, "data": "none"}, Grade.UNKNOWN, DataLoss.NONE, 6, id="unverified and stateless"),
        pytest.param(town.CLAIMED, Grade.UNKNOWN, DataLoss.UNKNOWN, 6, id="claimed"),
        pytest.param(town.PLAIN, Grade.UNKNOWN, DataLoss.UNKNOWN, 6, id="undeclared"),
        pytest.param(town.ON_VOLUME, Grade.BROKEN, DataLoss.UNREPLICATED, 1, id="volume"),
    ],
)
def test_site_loss_is_a_pass_only_if_protected(
    application: dict[str, Any], grade: Grade, loss: DataLoss, exit_code: int, tmp_path: Path
) -> None:
    """The GB/T levels agree with the grade. Losing the DR site affects none of these applications."""
    cloud = town.build_cloud(tmp_path, permits=application)
    outcome, report = predict(cloud, "a"), AssessmentReport(assess_cloud(cloud))
    is_pass = grade is Grade.KEPT

    assert (outcome.grade, outcome.prediction.loss, report.exit_code) == (grade, loss, exit_code)
    assert predict(cloud, "r").grade is Grade.KEPT
    assert {level.unconfirmed_by for level in report.levels} == {() if is_pass else ("land-permits",)}
    assert all((str(result.met) == "yes") == is_pass for _, result in report.items[:2])


def test_application_without_servers_is_still_no_pass(tmp_path: Path) -> None:
    """No failure affects it, so only its protection decides the exit code."""
    cloud = town.build_cloud(tmp_path, permits={**town.PLAIN, "count": 0, "dr_count": 0})

    assert AssessmentReport(assess_cloud(cloud)).exit_code == 6


@pytest.mark.parametrize("application", [town.MANAGED, town.SELF_MANAGED])
def test_application_has_the_outage_and_loss_of_its_database(application: dict[str, Any], tmp_path: Path) -> None:
    """Its own servers are unaffected, and its own tier decides whether the loss is allowed."""
    changes = {**ASYNCHRONOUS, "tiers.exact": {"rto": "30m", "rpo": "0s", "gbt20988": 5}}
    cloud = town.build_cloud(tmp_path, changes, permits={**application, "tier": "exact"})
    primary = (("db", "a"),)

    database, outcome = predict(cloud, hosts=primary, of="db"), predict(cloud, hosts=primary)

    assert (database.grade, outcome.grade, outcome.prediction.loss) == (Grade.KEPT, Grade.BROKEN, DataLoss.UNSENT)
    assert outcome.seconds == database.seconds


def test_application_is_down_while_any_need_is(tmp_path: Path) -> None:
    """The second database, the bucket, DNS and the needed application each have a single point of failure."""
    only_a = {"department": "platform", "placement": {"a": 1}}
    services = {
        "services.other": {**only_a, "kind": "postgresql"},
        "services.scans": {**only_a, "kind": "object-store"},
        "services.db.uses": ["files"],
        "services.other.uses": ["files"],
        "services.names.placement": {"r": 1},
        "departments.platform.sites": ["a", "b", "r"],
        "departments.sso": {"quota": {"vcpus": 8, "ram_gb": 8, "disk_gb": 8}, "sites": ["b"]},
        "departments.sso.applications.login": town.STATELESS,
    }
    needs = {"other": {"database": "other"}, "scans": {"bucket": "scans"}, "sso": {"application": "sso-login"}}
    cloud = town.build_cloud(tmp_path, services, permits=town.add_needs(town.MANAGED, **needs))

    for host in (("other", "a"), ("scans", "a"), ("names", "r"), ("sso-login", "b")):
        assert predict(cloud, hosts=(host,)).grade is Grade.DOWN, host
    assert predict(cloud, hosts=(("db", "a"),)).prediction.survival is Survival.ITSELF


def test_needed_application_passes_on_its_outage_and_loss(tmp_path: Path) -> None:
    """A stateless application waits for the single instance that it needs, and shares the loss of a needed volume."""
    permits = town.add_needs(town.STATELESS, sso={"application": "land-login"})
    waiting = town.build_cloud(tmp_path, permits=permits, login=SINGLE_INSTANCE)
    losing = town.build_cloud(tmp_path, permits=permits, login={**town.SELF_MANAGED, "template": "stored"})

    assert predict(waiting, "a").seconds == predict(waiting, "a", of="land-login").seconds
    assert predict(losing, "a").prediction.loss is DataLoss.UNREPLICATED


def test_single_instance_adds_its_lease_and_start(tmp_path: Path) -> None:
    """The start is only bounded by start_timeout, so an RTO below that bound gives an unknown result."""
    everywhere = predict(town.build_cloud(tmp_path, permits=town.MANAGED), "a")
    cloud = town.build_cloud(tmp_path, permits=SINGLE_INSTANCE)
    one = predict(cloud, "a")
    tight = predict(town.build_cloud(tmp_path, {"tiers.fast.rto": "90s"}, permits=SINGLE_INSTANCE), "a")
    too_tight = predict(town.build_cloud(tmp_path, {"tiers.fast.rto": "40s"}, permits=SINGLE_INSTANCE), "a")

    assert (one.usual or 0) - (everywhere.usual or 0) == pytest.approx(15 + 6)  # the lease, then the DNS update
    assert (one.seconds or 0) - (one.usual or 0) == pytest.approx(180)
    assert (one.grade, tight.grade, too_tight.grade) == (Grade.KEPT, Grade.UNKNOWN, Grade.BROKEN)
    assert "180" in explain_outcome(list_subjects(cloud)[-1], one, cloud.tiers["fast"]).en


def test_single_instance_uses_the_measured_database_failover(tmp_path: Path) -> None:
    """The measured duration replaces the database's phases and leaves the application's own."""
    cloud = town.build_cloud(tmp_path, permits=SINGLE_INSTANCE)
    search = FailureSearch(cloud, (), {"await-lease": MeasuredDuration(10.0, 3)})

    outcome = search.grade_failure(list_subjects(cloud)[-1], FailureEffect(frozenset("a"), frozenset()))

    assert outcome.usual == pytest.approx(10 + 15 + 6)


def test_dr_instances_serve_after_the_database_takeover(tmp_path: Path) -> None:
    """Only the database needs an operator. Without DR servers the application is down, but its data is replicated."""
    cloud = town.build_cloud(tmp_path, permits=town.MANAGED, news=town.STATELESS, other={**town.MANAGED, "dr_count": 0})
    database, outcome = predict(cloud, "a", "b", of="db"), predict(cloud, "a", "b")
    items = {result.requirement.id: str(result.met) for _, result in AssessmentReport(assess_cloud(cloud)).items}

    assert (outcome.grade, outcome.prediction.serves, outcome.seconds) == (Grade.PERSON, ("r",), database.seconds)
    assert predict(cloud, "a", "b", of="land-news").grade is Grade.KEPT
    assert predict(cloud, "a", "b", of="land-other").grade is Grade.DOWN
    assert (items["remote-copy"], items["remote-centre"]) == ("yes", "no")


def test_managed_application_is_assessed_once(tmp_path: Path) -> None:
    """It is not also assessed as a service, and the model of its service kind is the one that is used."""
    cloud = town.build_cloud(tmp_path, permits=town.MANAGED)
    (subject,) = (one for one in list_subjects(cloud) if "land-permits" in one.members)
    shape = get_kind_spec("application").shape

    assert shape is not None
    assert shape(cloud, "land-permits") == (subject.failure_model, subject.host_groups)
    assert assess_cloud(cloud).singles.total() == assess_cloud(town.build_cloud(tmp_path)).singles.total() + 3
