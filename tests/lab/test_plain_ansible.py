"""Plain `ansible-playbook` audits and repairs a cloud that govcloud deployed, and runs drills on it."""

import json
import re
from pathlib import Path

import pytest

from govcloud.home import get_state_directory
from govcloud.polling import wait_until
from inventories.credentials import list_secret_strings
from inventories.operator_credentials import read_cloud_secrets
from lab.injector import LabInjector
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_production_drills import move_primary_north
from tests.playbooks.plain_ansible import PlainAnsible, PlaybookProcess

pytestmark = [*LAB, pytest.mark.timeout(1800)]

MARK = "# edited by hand"


def open_ansible(city: DeployedCity) -> PlainAnsible:
    return PlainAnsible(city.folder, {**city.govcloud.environ, "GOVCLOUD_TOPOLOGY": str(city.path)})


def run_on_host(city: DeployedCity, host: str, script: str) -> str:
    return LabInjector(city.cloud, city.layout).enter(host, ("sh", "-ec", script), 120.0)


def count_shown_secrets(city: DeployedCity, run: PlaybookProcess) -> int:
    environ, output = city.govcloud.environ, run.output
    secrets = list_secret_strings(read_cloud_secrets(get_state_directory(city.cloud.name, environ), environ, print))
    assert secrets
    return sum(secret in output for secret in secrets)


def read_result(run: PlaybookProcess) -> dict:
    """Return what the last task of a drill's playbook shows."""
    return json.loads(re.findall(r"^ok: \[localhost\] => (\{.*?^\})", run.output, re.MULTILINE | re.DOTALL)[-1])["msg"]


def wait_for_first_backups(city: DeployedCity) -> None:
    """A deployment only starts them, and a playbook would start a missing one again."""
    listing = ("restore", city.path, "--service", "records", "--json")
    assert wait_until(lambda: all(city.govcloud.run(*listing).document["repositories"].values()), 300, 5)


@pytest.mark.first
def test_check_run_shows_only_the_manual_edits_and_a_real_run_repairs_them(small_city: DeployedCity) -> None:
    """One file has passwords, and one of them is pasted into the other file."""
    ansible, proxy, database = open_ansible(small_city), "entrance-away-1", "records-south-1"
    edits = {proxy: "/etc/powerdns/pdns.conf", database: "/etc/patroni/patroni.yml"}
    wait_for_first_backups(small_city)
    for host, path in edits.items():
        run_on_host(small_city, host, f"echo '{MARK} {next(iter(small_city.credentials.passwords.values()))}' >>{path}")

    def list_edited() -> set[str]:
        return {host for host, path in edits.items() if MARK in run_on_host(small_city, host, f"tail -1 {path}")}

    check = ansible.run("site.yml", "--check", "--diff", "-vvv")

    assert check.changed_hosts == list_edited() == {proxy, database}
    assert check.output.count(f"\n-{MARK}") == 1
    assert re.findall(r"^(\S+): would (.*)", check.output, re.MULTILINE) == [
        (database, "reload Patroni"),
        (proxy, "restart pdns"),
    ]
    repair = ansible.run("site.yml", "--diff", "-vvv", "--tags", "dns,patroni", "--limit", f"{proxy},{database}")
    assert (repair.changed_hosts, list_edited()) == ({proxy, database}, set())
    assert count_shown_secrets(small_city, check) + count_shown_secrets(small_city, repair) == 0
    small_city.wait_until_healthy()


@pytest.mark.extended
def test_drill_playbook_returns_the_figures_of_its_report(small_city: DeployedCity) -> None:
    """The drill runs only if it has the plan that the check run showed."""
    small_city.wait_until_healthy()
    move_primary_north(small_city)
    ansible, scenario = open_ansible(small_city), small_city.write_short_scenario("site-network-loss-fast")
    drill, journals = ("drill.yml", "-e", f"scenario={scenario} site=north"), "stacks/*/drills/*/journal.jsonl"
    before = set(small_city.home.glob(journals))

    plan = ansible.run(*drill, "--check")
    assert "cut site north" in plan.output
    assert set(small_city.home.glob(journals)) == before
    result = read_result(ansible.run(*drill, "-e", f"plan={read_result(plan)['plan_sha256']}"))

    report = json.loads(Path(result["report"]).with_suffix(".json").read_text())
    assert (result["verdict"], result["rpo_rows"]) == (report["verdict"], report["ledger"]["lost"]) == ("pass", 0)
    assert result["rto_s"] >= report["whole"]["seconds"] > 0
