"""A vendor's MediaWiki on MySQL and Redis, through a site loss, updates, a restore and a takeover.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from mysql_city.yaml after `import_delivery`.
"""

from collections.abc import Iterator

import pytest

from govcloud.polling import wait_until
from health.probes.application_agent import read_agent
from tests.lab.application_city import (
    AGENT_TIMEOUTS,
    ApplicationCity,
    list_ready_instances,
    wait_for_single_instance,
    watch_processes,
)
from tests.lab.containers import checks
from tests.lab.containers.checks import read_container_ids
from tests.lab.containers.city import WIKI, edit_application, open_container_city
from tests.lab.mysql_city import inject

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def city() -> Iterator[ApplicationCity]:
    with open_container_city(WIKI) as opened:
        yield opened


@pytest.fixture(autouse=True)
def _begin_healthy(city: ApplicationCity) -> None:
    city.wait_until_healthy()


def test_no_secret_leaks_on_the_host(city: ApplicationCity) -> None:
    checks.check_secrets(city, WIKI)


def test_a_site_loss_loses_no_record_and_no_file(city: ApplicationCity) -> None:
    checks.check_site_loss(city, WIKI)


def test_a_new_image_rolls_out_under_writes(city: ApplicationCity) -> None:
    checks.check_rollout(city, WIKI)


def test_a_restore_brings_back_rows_and_files(city: ApplicationCity) -> None:
    checks.check_restore(city, WIKI)


def test_an_image_that_never_starts_stops_the_rollout(city: ApplicationCity) -> None:
    """The message has the container's own output, and the other hosts keep theirs."""
    before = read_container_ids(city, WIKI.name)
    with city.restore_afterwards(city.path):
        with edit_application(city, WIKI.key) as entry:
            entry["program"]["containers"]["wiki"]["command"] = ["apache2", "-f", "/no-such-file"]
        ended = city.deploy(expect=None)
        untouched = {host for host, _ in before.items() & read_container_ids(city, WIKI.name).items()}

        assert ended.code != 0, ended.text
        assert "no-such-file" in "".join(ended.text.split())
        assert {one.name for one in list_ready_instances(city.read_application(WIKI.name))} == untouched
        assert len(untouched) == len(before) - 1


@pytest.mark.last
def test_a_single_container_never_runs_twice_and_its_job_runs(city: ApplicationCity) -> None:
    """First its host is cut off, and then the agent of its successor is killed."""
    with edit_application(city, WIKI.key) as entry:
        entry["run"] = "one"
        job = {"container": "install", "command": ["test", "-w", "/var/lib/mediawiki/images"], "schedule": "*:*:0/30"}
        entry["program"]["jobs"] = {"check": job}
    city.deploy()
    wiki = city.read_application(WIKI.name)
    first = wait_for_single_instance(wiki)

    with watch_processes(city, wiki, "apache2") as history:
        with inject(city, "cut", "host", first.name):
            second = wait_for_single_instance(wiki)
            assert second != first
            city.write_record(WIKI.name)
        seen = len(history.host_sets)
        city.run_on(second.name, "systemctl", "kill", "--signal=KILL", "govcloud-application")
        assert wait_until(lambda: frozenset() in history.host_sets[seen:], 5, 0.1)
        last = wait_for_single_instance(wiki)
        city.write_record(WIKI.name)

    print(history)
    assert max(map(len, history.host_sets)) == 1, history
    assert history.host_sets[0] == {first.name}
    assert wait_until(lambda: any(job.has_succeeded for job in read_agent(last.address, AGENT_TIMEOUTS).jobs), 120, 2)
