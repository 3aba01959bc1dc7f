"""A drill on a deployed cloud is refused while a protected application cannot write, although `status` is healthy."""

import re
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from dr_drills.drills.history import has_made_changes
from dr_drills.drills.runs import get_drills_directory, list_runs
from govcloud.home import get_state_directory
from tests.lab.serve.deployed_city import THIRD_PARTY_APPLICATION, DeployedCity
from tests.lab.serve.production import allow_drills, build_production_command
from tests.lab.single_site import LAB
from tests.lab.test_drills import run_drill

pytestmark = [*LAB, pytest.mark.timeout(1200)]


def run_sql(small_city: DeployedCity, statement: str) -> str:
    """Run a statement in the application's database on the primary."""
    for site in small_city.cloud.sites:
        psql = (
            "runuser",
            "-u",
            "postgres",
            "--",
            "psql",
            "-Atc",
            statement,
            "dbname=network_office_zones_db target_session_attrs=read-write",
        )
        ended = small_city.govcloud.run("lab", "shell", small_city.path, f"records-{site}-1", "--", *psql, expect=None)
        if not ended.code:
            return ended.out.strip()
    raise AssertionError(ended.text)


@contextmanager
def reject_writes(small_city: DeployedCity) -> Iterator[None]:
    """Make PowerDNS fail halfway through creating a zone, so that each failed write leaves an empty zone behind."""
    run_sql(small_city, "ALTER TABLE records ADD CONSTRAINT broken CHECK (false) NOT VALID")
    try:
        yield
    finally:
        run_sql(small_city, "ALTER TABLE records DROP CONSTRAINT broken")


def test_production_drill_is_refused_while_an_application_cannot_write(small_city: DeployedCity) -> None:
    """No fault is injected, and no test record remains, although none of the writes returned an ID."""
    small_city.wait_until_healthy()
    with reject_writes(small_city), allow_drills(small_city):
        drill = ("drill", "run", small_city.path, "site-network-loss-unattended", "--site", "north", "--json")
        refused = build_production_command(small_city).run(*drill, expect=4)
    run = list_runs(get_drills_directory(get_state_directory(small_city.cloud.name, small_city.govcloud.environ)))[-1]

    assert refused.document["error"]["code"] == "drill-baseline-failed", refused.text
    assert f"--exclude-application {THIRD_PARTY_APPLICATION}" in refused.text
    assert not has_made_changes(run.events)
    small_city.govcloud.run("drill", "clean", small_city.path, run.name)
    prefix = re.findall(r"drill-\w+", (run.folder / "applications.jsonl").read_text(encoding="utf-8"))[0]
    assert prefix not in run_sql(small_city, "SELECT name FROM domains")


@pytest.mark.city
def test_drill_passes_if_the_failing_application_is_excluded_by_name(small_city: DeployedCity) -> None:
    """Negative control for the refusal. The application itself has not passed."""
    with reject_writes(small_city):
        drill = run_drill(small_city, "switchover-and-back", "--exclude-application", THIRD_PARTY_APPLICATION)

    assert [(one["result"], one["affected"], one["excluded"]) for one in drill["applications"]] == [
        ("not-measured", True, True)
    ]
