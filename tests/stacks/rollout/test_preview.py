"""Tests of renaming deployed departments and applications, with the real program and engine."""

import itertools
from copy import deepcopy
from pathlib import Path
from shutil import copytree
from typing import Any

import pytest
import yaml

from govcloud.errors import GateRefused
from stacks.engine.events import Op
from stacks.rollout.options import RunOptions
from tests.dr_drills.error_codes import raises_code
from tests.stacks.city import FakeTerminal
from tests.stacks.commands import deploy, preview
from tests.stacks.rollout.test_recover import DeployedCloud
from tests.topology.renamed_town import rename_department, rename_entry
from topology.addressing.ledger import ledger_path

pytestmark = pytest.mark.slow

MANAGED = {"template": "office", "tier": "critical", "data": "none", "program": {"units": ["tracker.service"]}}


def read_topology(city: DeployedCloud) -> dict[str, Any]:
    return yaml.safe_load(city.path.read_text(encoding="utf-8"))


def write_topology(city: DeployedCloud, data: dict[str, Any]) -> None:
    city.path.write_text(yaml.safe_dump(data, sort_keys=False), encoding="utf-8")


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> tuple[DeployedCloud, dict[str, Any]]:
    """A cloud with a managed application whose east site is deployed, and its topology."""
    with pytest.MonkeyPatch.context() as patched:
        city = DeployedCloud(tmp_path_factory.mktemp("built"), patched)
        data = read_topology(city)
        del data["departments"]["empty"]
        data["departments"]["roads"]["applications"]["tracker"] = MANAGED
        write_topology(city, data)
        city.deploy("east")
    return city, data


@pytest.fixture
def city(built: tuple[DeployedCloud, dict[str, Any]], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> DeployedCloud:
    """A copy of the deployed cloud."""
    original, data = built
    copytree(original.folder, tmp_path, dirs_exist_ok=True)
    city = DeployedCloud(tmp_path, monkeypatch)
    write_topology(city, data)
    for name, site in city.sites.items():
        site.objects, site.numbers = deepcopy(original.sites[name].objects), itertools.count(1000)
    return city


def test_declared_renames_change_no_resource_and_no_address(city: DeployedCloud) -> None:
    """Even a refresh, which runs every stack's program, finds nothing to do. Neither does a second rename."""
    data, ledger = read_topology(city), ledger_path(city.path).read_bytes()
    rename_entry(data["departments"]["data"]["applications"], "portal", "web")
    rename_entry(data["departments"]["roads"]["applications"], "tracker", "tickets")
    rename_department(data, "data", "digital")
    write_topology(city, data)

    plan = preview(city.path, RunOptions(("east",), refresh=True), FakeTerminal(), city.make)
    rename_department(data, "digital", "information")
    write_topology(city, data)
    city.deploy("east")

    assert (plan.exit_code, plan.losses) == (0, ())
    assert set(plan.counts("east")) == {Op.SAME}
    assert city.changes() == {}
    assert ledger_path(city.path).read_bytes() == ledger


def test_later_change_applies_to_the_existing_resources(city: DeployedCloud) -> None:
    """The renamed entries are still managed: a larger quota updates the deployed project."""
    data = read_topology(city)
    rename_department(data, "roads", "transport")
    data["departments"]["transport"]["quota"]["vcpus"] += 1
    write_topology(city, data)

    city.deploy("east")

    assert city.changes() == {"update openstack:compute/quotaSetV2:QuotaSetV2": 1}


@pytest.mark.parametrize("renamed_from", [None, "raods"], ids=["missing", "mistyped"])
def test_undeclared_department_rename_is_refused_with_advice(city: DeployedCloud, renamed_from: str | None) -> None:
    """A key that is missing, removed again or wrong changes nothing, not even the ledger."""
    data, ledger = read_topology(city), ledger_path(city.path).read_bytes()
    rename_department(data, "roads", "transport", is_declared=False)
    data["departments"]["transport"]["renamed_from"] = renamed_from
    write_topology(city, data)

    with raises_code(GateRefused, "data-loss-not-allowed") as raised:
        deploy(city.path, RunOptions(("east",), yes=True), FakeTerminal(), city.make)

    assert all("`renamed_from: roads`" in text for text in raised.value.fix)
    assert city.changes() == {}
    assert ledger_path(city.path).read_bytes() == ledger


def test_undeclared_application_renames_are_refused_with_advice(city: DeployedCloud) -> None:
    """Managed and self-managed applications are named. One that only loses a server is not."""
    data = read_topology(city)
    applications = data["departments"]["roads"]["applications"]
    rename_entry(applications, "tracker", "tickets", is_declared=False)
    rename_entry(applications, "permits", "licences", is_declared=False)
    data["departments"]["data"]["applications"]["portal"]["count"] = 1
    write_topology(city, data)

    plan = city.plan("east")

    assert plan.exit_code == GateRefused.exit_code
    assert any("data-portal-2" in loss.change.urn for loss in plan.unapproved_losses)
    assert sorted(plan.missing_names) == ["permits", "tracker"]
    assert "`renamed_from: tracker`" in plan.messages[-1].fix.en
