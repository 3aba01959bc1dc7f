"""Redmine and Keycloak on a lab city without the demo: adding and drilling them.

GOVCLOUD_TEST_TOPOLOGY names a copy of applications_city.yaml that is deployed on a running lab; without it a city is
raised. The tests edit that copy. The applications stay in it, and a later run uses them again.
"""

from typing import Any

import pytest

from tests.lab.application_city import (
    ApplicationCity,
    list_ready_instances,
    wait_for_single_instance,
    watch_processes,
)
from tests.lab.serve.approvers import create_approvers

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

REDMINE, KEYCLOAK = "petitions-hotline", "identity-sso"
FIRST_RECORD_LIMIT_S, AFTER_DATABASE_LIMIT_S = 600.0, 10.0
OTHER_SITE = {"north": "south", "south": "north"}


@pytest.fixture(scope="module")
def city(application_city: ApplicationCity) -> ApplicationCity:
    return application_city


@pytest.fixture(scope="module")
def redmine(city: ApplicationCity) -> float | None:
    return city.add_application("petitions", "hotline", "redmine")


@pytest.fixture(scope="module")
def keycloak(city: ApplicationCity) -> float | None:
    return city.add_application("identity", "sso", "keycloak")


@pytest.fixture(autouse=True)
def _begin_healthy(city: ApplicationCity) -> None:
    city.wait_until_healthy()


def count_losses(report: dict[str, Any]) -> dict[str, int]:
    """Check that the drill measured both examples through their own APIs, and return what they lost."""
    redmine, keycloak = (report["applications"][name] for name in (REDMINE, KEYCLOAK))
    for entry in (redmine, keycloak):
        assert (entry["result"], entry["control"]) == ("pass", "missing"), entry
        assert entry["outage"]["seconds"] <= entry["rto_s"], entry
    counts = {"issues": redmine["records"], "attachments": redmine["files"], "groups": keycloak["records"]}
    assert all(one["acknowledged"] > 0 and one["unverified"] == 0 for one in counts.values()), counts
    return {name: one["lost"] for name, one in counts.items()}


def test_database_without_an_application_is_drilled(city: ApplicationCity) -> None:
    """The cloud has no `kind: app` service, so the built-in SQL probe measures the failover."""
    site = city.find_primary_site()
    report = city.run_drill("site-network-loss-fast", "--site", site)

    assert report["ledger"]["acknowledged"] > 0
    assert report["ledger"]["lost"] == 0
    assert city.find_primary_site() == OTHER_SITE[site]


def test_cloud_without_the_demo_recovers_from_a_lost_site(city: ApplicationCity) -> None:
    """One `recover` finds the other site serving, and another rejoins the lost one."""
    site = city.find_primary_site()
    city.run("lab cut", "--site", site)
    try:
        lost = city.run("recover", "--yes", "--json", expect=1).document["services"]["records"]
    finally:
        city.run("lab heal")
    city.run("recover", "--yes", expect=None)
    city.wait_until_healthy()

    assert (lost["situation"], lost["leader"]) == ("site-lost", OTHER_SITE[site])
    assert city.run("recover", "--plan-only", "--json").document["services"]["records"]["situation"] == "well"


@pytest.mark.bench
@pytest.mark.parametrize("example", ["redmine", "keycloak"])
def test_example_writes_its_first_record_in_minutes(request: pytest.FixtureRequest, example: str) -> None:
    """The time runs from `app add`, and includes the bundle and the deployment.

    The limit only catches a regression. It is twice the target of 300 s, which only an otherwise idle machine meets.
    """
    seconds = request.getfixturevalue(example)
    if seconds is None:
        pytest.skip("the running lab already had this application")
    assert seconds < FIRST_RECORD_LIMIT_S


@pytest.mark.bench
@pytest.mark.usefixtures("redmine")
def test_redmine_is_back_soon_after_its_database(city: ApplicationCity) -> None:
    """An active-active application only has to reconnect."""
    report = city.run_drill("site-network-loss-fast", "--site", city.find_primary_site())

    assert (report["applications"][REDMINE]["outage"]["after_database_s"] or 0) <= AFTER_DATABASE_LIMIT_S


@pytest.mark.usefixtures("redmine")
def test_attachment_written_at_one_site_is_read_at_all(city: ApplicationCity) -> None:
    """Redmine is active-active, and its DR instance runs too."""
    assert {one.site for one in list_ready_instances(city.read_application(REDMINE))} == {"north", "south", "away"}
    city.write_record(REDMINE)


@pytest.mark.usefixtures("redmine", "keycloak")
def test_site_loss_loses_nothing_and_moves_the_single_instance(city: ApplicationCity) -> None:
    """The lost site has both the primary and Keycloak. It is only cut off, so its Keycloak must stop by itself."""
    application = city.read_application(KEYCLOAK)
    holder = wait_for_single_instance(application)
    if city.find_primary_site() != holder.site:
        city.run("switchover", "--to", holder.site, "--yes")
        city.wait_until_healthy()
        assert wait_for_single_instance(application) == holder

    with watch_processes(city, application, "java") as history:
        report = city.run_drill("site-network-loss-fast", "--site", holder.site)

    assert set(count_losses(report).values()) == {0}
    assert max(map(len, history.host_sets)) == 1, history
    assert history.host_sets[0] == {holder.name}
    assert {f"{KEYCLOAK}-{OTHER_SITE[holder.site]}-1"} in history.host_sets


@pytest.mark.usefixtures("redmine", "keycloak")
def test_planned_move_to_the_dr_site_and_failback_lose_nothing(city: ApplicationCity) -> None:
    """The single instance never runs twice on the way."""
    with watch_processes(city, city.read_application(KEYCLOAK), "java") as history:
        report = city.run_drill("full-failback")

    assert set(count_losses(report).values()) == {0}
    assert max(map(len, history.host_sets)) == 1, history
    assert city.find_primary_site() in OTHER_SITE


@pytest.mark.last
@pytest.mark.usefixtures("redmine", "keycloak")
def test_city_loss_needs_a_second_person_and_counts_the_losses(city: ApplicationCity) -> None:
    """The DR links are cut first, so records must be lost. Both applications serve at the DR site and fail back."""
    scenario, application = "both-active-lost", city.read_application(KEYCLOAK)
    key, approval = create_approvers(city.scratch, city.path, ["li.na"])["li.na"], city.scratch / "li.na.approval"
    refused = city.run("drill run", scenario, "--allow-data-loss", "--json", expect=4)
    assert refused.document["error"]["code"] == "approval-required"
    plan = city.run("drill plan", scenario, "--json").document["plan_sha256"]
    city.run("approve", "--plan", plan, "--as", "li.na", "--key", key, "--output", approval)

    with watch_processes(city, application, "java") as history:
        report = city.run_drill(scenario, "--approval", approval, "--allow-data-loss")

    assert all(lost > 0 for lost in count_losses(report).values())
    assert max(map(len, history.host_sets)) == 1, history
    assert {f"{KEYCLOAK}-away-1"} in history.host_sets
    city.wait_until_healthy()
    assert city.find_primary_site() in OTHER_SITE
    assert wait_for_single_instance(application).active
    city.write_record(REDMINE)
    city.write_record(KEYCLOAK)
