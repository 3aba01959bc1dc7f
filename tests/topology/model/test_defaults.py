"""A topology that omits `sync`, `failover` or `strict` gets the setting that keeps its tier's promise."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.topology.town import ROOT
from topology.derived.durability import needs_second_site
from topology.derived.service_kind import get_kind_spec
from topology.derived.timings import has_fast_failover
from topology.diagnostics.findings import Severity
from topology.kind_names import SERVICE_KIND_NAMES
from topology.load import load_cloud
from topology.model import Cloud
from topology.model.workloads import DATABASE_KINDS
from topology.validate import validate

ONE_ACTIVE_SITE = {"placement": {"east": 2, "west": 0, "remote": 1}}


def write_city(folder: Path, tier: dict[str, Any], database: dict[str, Any]) -> Path:
    data = yaml.safe_load((ROOT / "topology/templates/quickstart.yaml").read_text(encoding="utf-8"))
    data["tiers"]["critical"] = {"rto": "60s", "rpo": "0s", "gbt20988": 5, **tier}
    data["services"]["records"].pop("sync", None)
    data["services"]["records"] |= database
    (path := folder / "city.yaml").write_text(yaml.safe_dump(data), encoding="utf-8")
    return path


@pytest.mark.parametrize(
    ("tier", "database", "expected"),
    [
        ({}, {}, ("city", True, True)),
        ({"rpo": "5m"}, {}, ("city", True, False)),
        ({"rpo": "5m", "strict": True}, {}, ("city", True, True)),
        ({}, {"tier": None}, ("city", True, False)),
        ({"failover": "lease"}, {}, ("city", False, True)),
        ({"rpo": "5m"}, {"sync": "none"}, ("none", False, False)),
        ({"rpo": "5m"}, ONE_ACTIVE_SITE, ("none", False, False)),
    ],
)
def test_defaults_follow_the_placement(
    tmp_path: Path, tier: dict[str, Any], database: dict[str, Any], expected: tuple[str, bool, bool]
) -> None:
    """No default causes a finding about `sync`."""
    cloud = load_cloud(path := write_city(tmp_path, tier, database))

    found = cloud.services["records"].sync, has_fast_failover(cloud, "records"), needs_second_site(cloud, "records")
    assert found == expected
    assert {one.sync for name, one in cloud.services.items() if name != "records"} == {"none"}
    assert not {one.id for one in validate([path]).findings} & {"T346", "T521", "T523", "T529", "T596"}
    assert "sync" not in cloud.services["quorum"].model_fields_set


@pytest.mark.parametrize(
    ("tier", "database", "at"),
    [
        ({}, {"sync": "none"}, "services.records.sync"),
        ({}, ONE_ACTIVE_SITE, "services.records.placement"),
        ({"strict": False}, {}, "tiers.critical.strict"),
    ],
)
def test_contradiction_of_rpo_0_fails_validation_but_loads(
    tmp_path: Path, tier: dict[str, Any], database: dict[str, Any], at: str
) -> None:
    """A cloud that was deployed like this must stay readable for `status`, `recover` and comparisons."""
    checked = validate([path := write_city(tmp_path, tier, database)])

    assert [(one.id, one.path) for one in checked.findings if one.severity is Severity.ERROR] == [("T521", at)]
    assert checked.exit_code == 1
    assert isinstance(load_cloud(path), Cloud)


def test_model_knows_every_database_kind() -> None:
    """A kind that is missing from the model's list would silently replicate asynchronously."""
    assert {name for name in SERVICE_KIND_NAMES if get_kind_spec(name).is_database} == DATABASE_KINDS


def write_images(folder: Path, **keys: str) -> Path:
    """Write a city with both images, in which only `quorum` names one."""
    data = yaml.safe_load((path := write_city(folder, {}, {})).read_text(encoding="utf-8"))
    del data["default_image"]
    data["images"]["debian-12"] = {"file": "images/debian-12.yaml"}
    data["services"]["quorum"]["image"] = "debian-12"
    path.write_text(yaml.safe_dump(data | keys), encoding="utf-8")
    return path


@pytest.mark.parametrize(
    ("keys", "image", "suite"),
    [({}, "debian-12", "bookworm"), ({"default_image": "debian-13"}, "debian-13", "trixie")],
)
def test_service_keeps_debian_12_unless_the_topology_names_a_default(
    tmp_path: Path, keys: dict[str, str], image: str, suite: str
) -> None:
    """Topologies that were written for 1.1 omit `image` and `release`, and their hosts must not change."""
    cloud = load_cloud(write_images(tmp_path, **keys))

    assert (cloud.services["records"].image, cloud.release_of("records")) == (image, suite)
    assert cloud.release_of("quorum") == "bookworm"
