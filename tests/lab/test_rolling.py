"""Resizing a database one server at a time while clients write through both sites."""

import re
import signal
import time
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest

from dr_drills.workloads.attempts import AttemptOutcome, ClientKind
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.markers import MarkerTables
from dr_drills.workloads.workload_runner import WorkloadRunner
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, SMALL_CITY, DeployedCity, deployed
from tests.lab.serve.year import YearCity
from tests.lab.single_site import LAB
from tests.lab.test_restore import until

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

SERVERS = {"records-north-1", "records-south-1", "records-away-1"}
FLAVOR = "flavor: {vcpus: 1, ram_gb: 1, disk_gb: 12}"
GAP_S = 15.0
"""A switchover, or a synchronous copy that goes: clients wait for either, never for a server to boot."""
HZ = 10.0


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    """The city for drills, with the application, and thus a writer, at both active sites."""
    source = tmp_path_factory.mktemp("source") / "city.yaml"
    text = SMALL_CITY.read_text(encoding="utf-8").replace(
        "    placement: {south: 1", "    placement: {north: 1, south: 1"
    )
    source.write_text(text.replace("kind: postgresql", f"kind: postgresql, {FLAVOR}"), encoding="utf-8")
    with deployed(DeployedCity(tmp_path_factory.mktemp("rolling"), source)) as made:
        yield made


def edit_flavor(city: DeployedCity, **values: int) -> None:
    """Give the database servers another size in the topology."""
    with city.edit() as data:
        data["services"]["records"]["flavor"].update(values)


def declare_other_memory(city: DeployedCity) -> int:
    """Declare the memory size that the servers do not have, whichever test ran before, and return it in MiB."""
    ram_gb = 2 if set(sizes(city).values()) == {1024} else 1
    edit_flavor(city, ram_gb=ram_gb)
    return ram_gb * 1024


def sizes(city: DeployedCity) -> dict[str, int]:
    """Return the MiB of memory of each database server, as the sites' Nova tells it."""
    found = {}
    for site in city.cloud.sites:
        for server in city.connect(site).compute.servers(all_projects=True):
            if server.name in SERVERS:
                found[server.name] = server.flavor["ram"]
    return found


def test_database_is_resized_under_writing_clients_without_losing_a_row(city: DeployedCity, tmp_path: Path) -> None:
    """The plan names the servers, and clients wait for seconds rather than for a whole reboot."""
    wanted = declare_other_memory(city)
    (planned,) = city.govcloud.run("plan", city.path, "--json").document["servers"]
    assert (planned["effect"], set(planned["servers"])) == ("resizes", SERVERS)
    markers = MarkerTables(city.fleet, city.credentials, "rolling")
    markers.prepare()
    writers = [
        client
        for client in build_test_clients(city.fleet, city.credentials, "rolling")
        if client.kind is ClientKind.WRITER
    ]
    assert len(writers) == 2

    with WorkloadRunner(writers, HZ, tmp_path / "attempts.jsonl") as watch:
        time.sleep(5)
        ended = city.govcloud.start("deploy", city.path, "--yes", "--json").wait(DEPLOY_SECONDS)
        time.sleep(5)

    told = {one.marker for one in watch.attempts() if one.outcome is AttemptOutcome.ACKNOWLEDGED}
    lost = told - markers.read_markers()
    gaps = {
        client.name: longest_gap([a.ended_s for a in watch.attempts(client.name) if a.acknowledged])
        for client in writers
    }
    print(f"resized in {ended.seconds:.0f} s; longest gaps {gaps}; {len(lost)} of {len(told)} rows lost")
    print(ended.err)
    assert ended.code == 0, ended.text
    assert set(sizes(city).values()) == {wanted}
    assert not lost
    assert max(gaps.values()) < GAP_S
    markers.delete_markers()


def longest_gap(ends: list[float]) -> float:
    return max(after - before for before, after in pairwise(sorted(ends)))


def test_deployment_killed_between_two_servers_resumes(city: DeployedCity) -> None:
    """After kill -9, the next run resizes the remaining servers and the service is healthy."""
    wanted = declare_other_memory(city)
    started = city.govcloud.start("deploy", city.path, "--yes")
    started.wait_for_stderr("records 2/3")
    started.signal(signal.SIGKILL)
    started.wait()
    assert set(sizes(city).values()) == {1024, 2048}

    ended = city.govcloud.start("deploy", city.path, "--yes", "--json").wait(DEPLOY_SECONDS)

    assert ended.code == 0, ended.text
    assert set(sizes(city).values()) == {wanted}
    assert city.govcloud.run("status", city.path, "--json", expect=None).code == 0


def test_smaller_disk_is_refused_before_any_change(city: DeployedCity) -> None:
    """Both `plan` and `deploy` refuse it and give the minimum size."""
    before, text = sizes(city), city.path.read_text(encoding="utf-8")
    assert set(before) == SERVERS
    declare_other_memory(city)
    edit_flavor(city, disk_gb=10)
    try:
        for words in (("plan", city.path), ("deploy", city.path, "--yes")):
            ended = city.govcloud.run(*words, expect=4)
            assert "disk_gb to 12" in ended.err, ended.text
    finally:
        city.path.write_text(text, encoding="utf-8")
    assert sizes(city) == before


def test_removed_primary_switches_over_first(city: DeployedCity) -> None:
    """Clients wait for a switchover, not for a deleted server's lease to expire."""
    now = YearCity(city.folder, city.source)
    site = "south" if now.primary() == "records-north-1" else "north"
    with now.edit() as data:
        data["services"]["records"]["placement"][site] = 2
    now.deploy()
    first, added = f"records-{site}-1", f"records-{site}-2"
    now.on(first, "systemctl stop patroni")  # only the synchronous standby can take over
    switch = f"patronictl switchover --force --candidate {added}; :"
    until("the added copy leads", lambda: "Successfully" in now.on(added, switch))
    now.on(first, "systemctl start patroni")

    with now.used("the primary is removed"):
        with now.edit() as data:
            data["services"]["records"]["placement"][site] = 1
        urns = re.findall(r"--delete '?(urn:[^\s']+)", now.run("plan", expect=None).text)
        ended = now.run("deploy", "--yes", *(f"--delete={urn}" for urn in urns))

    assert f"switching over because {added} " in ended.text
    now.well()
