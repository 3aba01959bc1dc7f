"""Plain `ansible-playbook` on a cloud that has every role and both engines.

GOVCLOUD_TEST_SMALL_CITY may name the folder of a running city that `add_all_kinds` has extended.
"""

import os
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import pytest

from govcloud.polling import poll, wait_until
from lab.injector import LabInjector
from tests.lab.conftest import SMALL_CITY_VARIABLE, add_third_party_application
from tests.lab.disaster import SqlClient
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity, deployed
from tests.lab.single_site import LAB
from tests.lab.test_plain_ansible import (
    MARK,
    count_shown_secrets,
    open_ansible,
    read_result,
    run_on_host,
    wait_for_first_backups,
)

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(3000)]

ACTIVE_SITES = ("north", "south")
EDITS = {
    "quorum": ("/etc/default/etcd", "etcd"),
    "records": ("/etc/systemd/system/patroni.service", "patroni"),
    "content": ("/etc/govcloud/mysql/my.cnf", "govcloud-mysql"),
}


def add_all_kinds(city: DeployedCity) -> None:
    add_third_party_application(city)
    with city.edit() as data:
        everywhere = {"tier": "critical", "department": "town-hall", "placement": {"north": 1, "south": 1, "away": 1}}
        data["services"] |= {
            "content": {"kind": "mysql", "sync": "city", "flavor": {"vcpus": 2, "ram_gb": 2, "disk_gb": 10}}
            | everywhere,
            "caches": {"kind": "redis"} | everywhere,
            "watch": {"kind": "monitoring", "department": "town-hall", "placement": {"away": 1}},
        }


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    if folder := os.environ.get(SMALL_CITY_VARIABLE):
        yield DeployedCity(Path(folder), SMALL_CITY)
        return
    with deployed(DeployedCity(tmp_path_factory.mktemp("roles"), SMALL_CITY), add_all_kinds) as made:
        yield made


def write_rows(client: SqlClient, stop: Event) -> set[int]:
    """Insert a row every second at whichever site accepts it, and return the acknowledged ones."""
    numbers = (number for number, _ in enumerate(poll(1800, 1.0, stop)))
    return {one for one in numbers if any(client.insert(site, range(one, one + 1)) for site in ACTIVE_SITES)}


@pytest.mark.first
def test_check_run_after_a_deployment_reports_no_change(city: DeployedCity) -> None:
    """No role prints a secret."""
    wait_for_first_backups(city)

    check = open_ansible(city).run("site.yml", "--check", "--diff", "-vvv")

    assert (check.changed_hosts, count_shown_secrets(city, check)) == (set(), 0)


def test_check_run_names_the_parameters_that_need_a_restart(city: DeployedCity) -> None:
    """The topology's change is only previewed. work_mem needs a reload, and the other parameter a restart."""
    original = city.path.read_bytes()
    try:
        with city.edit() as data:
            data["services"]["records"]["parameters"] = {"work_mem": "7MB", "max_files_per_process": 900}
        check = open_ansible(city).run("patroni.yml", "--check", "--diff")
    finally:
        city.path.write_bytes(original)

    assert (
        re.findall(r"^\S+: would restart PostgreSQL for (.*)", check.output, re.MULTILINE)
        == ["max_files_per_process"] * 3
    )


def test_predicted_restarts_happen_and_lose_no_write(city: DeployedCity) -> None:
    """Both primaries and their standbys restart. MySQL does only if it has loaded the edit, so it is made to."""
    ansible, injector = open_ansible(city), LabInjector(city.cloud, city.layout)
    hosts = {f"{service}-{site}-1": edit for service, edit in EDITS.items() for site in (*ACTIVE_SITES, "away")}
    edited = {host for host in hosts if "-away-" not in host}
    for host in sorted(edited):
        load = """govcloud-mysql restart '{"may_be_primary": true}'""" if host.startswith("content") else ""
        run_on_host(city, host, f"echo '{MARK}' >>{hosts[host][0]}; {load}")

    def read_starts() -> set[tuple[str, str]]:
        return {(one, run_on_host(city, one, f"systemctl show -p InvocationID {hosts[one][1]}")) for one in hosts}

    before, stop = read_starts(), Event()
    check = ansible.run("site.yml", "--check", "--diff", "--tags", "etcd,patroni,mysql")
    assert (check.output.count(f"\n-{MARK}"), read_starts()) == (len(edited), before)
    assert set(re.findall(r"^(\S+): would .*restart", check.output, re.MULTILINE)) == check.changed_hosts == edited
    clients = [SqlClient(injector, "postgresql", "records"), SqlClient(injector, "mysql", "content")]
    for client in clients:
        client.create_table(ACTIVE_SITES)
    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write_rows, client, stop) for client in clients]
        try:
            repair = ansible.run("site.yml", "--diff", "-vvv")
        finally:
            stop.set()

    assert {host for host, _ in read_starts() - before} == repair.changed_hosts == edited
    assert not any(MARK in run_on_host(city, host, f"cat {hosts[host][0]}") for host in edited)
    assert count_shown_secrets(city, repair) == 0
    for client, rows in zip(clients, (writer.result() for writer in writers), strict=True):
        print(f"{client.kind}: {len(rows)} of {max(rows) + 1} rows were acknowledged")
        assert wait_until(lambda one=client, rows=rows: all(rows <= one.list_ids(site) for site in ACTIVE_SITES), 30, 1)
        client.drop_table(ACTIVE_SITES)
    city.wait_until_healthy()


def test_restore_playbooks_pass(city: DeployedCity) -> None:
    """restore.yml is the test that needs no govcloud."""
    ansible, options = open_ansible(city), ("-e", "service=records repository=away")
    assert "files-away-1" in ansible.run("restore_test.yml", "--check", *options).output

    result = read_result(ansible.run("restore_test.yml", *options))

    assert (result["verdict"], result["rto_s"] > 0, Path(result["report"]).exists()) == ("pass", True, True)
    assert not ansible.run("restore.yml", "--check").changed_hosts
    ansible.run("restore.yml")
