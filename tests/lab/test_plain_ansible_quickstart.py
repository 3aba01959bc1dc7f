"""The quick start city, built by govcloud and then configured and drilled by the playbooks of the installed wheel."""

import re
import signal
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from lab.down import tear_down_lab
from tests.lab.serve.deployed_city import DeployedCity, require_lab
from tests.lab.serve.production import build_second_machine
from tests.lab.single_site import LAB
from tests.lab.test_plain_ansible import count_shown_secrets, open_ansible, read_result
from tests.playbooks.plain_ansible import PlainAnsible
from tests.repository.sources import ROOT
from tests.repository.test_wheel import tool, wheel

__all__ = ["tool", "wheel"]
pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(2400)]


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    made = DeployedCity(tmp_path_factory.mktemp("quickstart"), ROOT / "topology/templates/quickstart.yaml")
    made.copy_topology()
    # Another name keeps this test away from the lab of `make quickstart`.
    made.path.write_text(made.path.read_text().replace("quickstart", "plaincity").replace("10.200.", "10.201."))
    made.path.write_text(made.path.read_text().replace("172.28.0.", "172.28.16."))
    tear_down_lab(made.cloud.name, made.layout)
    require_lab(made.cloud, made.layout)
    try:
        for words in (("lab", "up"), ("bundle",), ("deploy", "--yes", "--until", "build")):
            made.govcloud.run(*words, made.path, limit=900)
        yield made
    finally:
        tear_down_lab(made.cloud.name, made.layout)


@pytest.fixture(scope="module")
def ansible(city: DeployedCity, tool: Path) -> PlainAnsible:
    """Configure the hosts with Ansible's default settings, and then use the shipped ones."""
    shipped = replace(open_ansible(city), playbooks=next(tool.parent.glob("lib/*/site-packages/playbooks")))
    (empty := city.folder / "empty.cfg").touch()
    defaults = replace(shipped, environ={**shipped.environ, "ANSIBLE_CONFIG": str(empty)})
    first = defaults.run("site.yml", "-i", shipped.playbooks / "inventory.py", "-vvv", "--diff")
    assert count_shown_secrets(city, first) == 0
    city.wait_until_healthy()
    return shipped


@pytest.mark.first
def test_deployment_after_a_plain_run_has_nothing_to_configure(city: DeployedCity, ansible: PlainAnsible) -> None:
    """Its smoke tests pass too."""
    report = city.govcloud.run("deploy", city.path, "--yes", "--json", limit=900).document

    assert report["configure"]["plays"] == []
    assert {row["verdict"] for row in report["verify"]["rows"]} == {"pass"}


def test_example_of_the_manual_drills_between_a_teams_own_tasks(city: DeployedCity, ansible: PlainAnsible) -> None:
    """It imports drill.yml and switchover.yml."""
    (example,) = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/how-to/ansible.md").read_text(), re.DOTALL)
    (playbook := city.folder / "quarterly.yml").write_text(example)

    run = replace(ansible, environ={**ansible.environ, "PLAYBOOKS": str(ansible.playbooks)}).run(playbook)

    verdict, rto_s, rpo_rows, report = (city.folder / "drills.csv").read_text().strip().split(",")
    assert (verdict, float(rto_s) > 0, rpo_rows, Path(report).exists()) == ("pass", True, "0", True)
    assert read_result(run)["rpo_rows"] == 0
    assert not ansible.run("switchover.yml", "-e", "to=east").changed_hosts
    assert "records/" in ansible.run("switchover.yml", "-e", "to=west", "--check").output


def test_drill_that_misses_its_objective_fails_the_play(city: DeployedCity, ansible: PlainAnsible) -> None:
    """The scenario allows no outage, although it cuts the primary off."""
    ansible.run("switchover.yml", "-e", "to=east")
    text = city.write_short_scenario("site-network-loss-fast").read_text().replace("outage: tier", "outage: none")
    (scenario := city.folder / "strict.yaml").write_text(text.replace("site-network-loss-fast", "strict"))

    assert '"verdict": "fail"' in ansible.run("drill.yml", "-e", f"scenario={scenario} site=east", expect=2).output
    city.wait_until_healthy()


@pytest.mark.last
def test_interrupted_drill_heals_its_fault_before_ansible_ends(city: DeployedCity, ansible: PlainAnsible) -> None:
    """site.yml is refused during the drill, and while its fence remains."""
    ansible.run("switchover.yml", "-e", "to=east")
    scenario = city.write_short_scenario("site-network-loss-fast")
    scenario.write_text(scenario.read_text().replace("hold: 3s", "hold: 150s"))
    with ansible.start("drill.yml", "-e", f"scenario={scenario} site=east") as drill:
        drill.wait_for("== hold")
        assert "cloud-locked" in ansible.run("site.yml", expect=2).output
        other = build_second_machine(city, city.folder / "other").environ
        assert (
            "playbook-plan-running"
            in replace(ansible, environ={**ansible.environ, **other}).run("site.yml", expect=2).output
        )
        assert drill.send(signal.SIGINT) != 0

    (journal,) = city.home.glob(f"stacks/*/drills/{scenario.stem}-*/journal.jsonl")
    assert '"kind":"healed"' in journal.read_text()
    assert re.search("playbook-site-fenced|run-unfinished", ansible.run("site.yml", expect=2).output)
    city.govcloud.run("recover", city.path, "--yes", limit=600)
    assert not ansible.run("site.yml", "--tags", "patroni").changed_hosts
