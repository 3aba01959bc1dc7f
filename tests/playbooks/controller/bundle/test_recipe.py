"""A bundle's inputs determine its name, and contradictory inputs are refused before any download."""

import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from govcloud.errors import InputInvalid
from playbooks.controller.bundle.recipe import MINIMAL_PACKAGES, PLAYBOOKS_DIR, BundleRecipe, read_bundle_recipe
from topology.load import load_cloud
from topology.model import Cloud, Image

TOPOLOGY = PLAYBOOKS_DIR.parent / "topology"
CITY = PLAYBOOKS_DIR.parent / "tests/lab/applications_city.yaml"


@pytest.fixture(scope="module")
def cloud() -> Cloud:
    return load_cloud(TOPOLOGY / "quanzhou.yaml")


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """Return a copy of the list of packages and of the locks."""
    shutil.copy(PLAYBOOKS_DIR / "bundle.yaml", tmp_path)
    shutil.copytree(PLAYBOOKS_DIR / "locks", tmp_path / "locks")
    for path in PLAYBOOKS_DIR.glob("roles/*/packages.yml"):
        (tmp_path / path.parent.relative_to(PLAYBOOKS_DIR)).mkdir(parents=True)
        shutil.copy(path, tmp_path / path.relative_to(PLAYBOOKS_DIR))
    return tmp_path


def test_recipe_of_the_cloud_has_packages_and_locks_of_every_role(cloud: Cloud) -> None:
    """Every shipped role with Python packages has a matching lock."""
    recipe = read_bundle_recipe(cloud, TOPOLOGY)
    assert {"base", "repository", "etcd", "patroni", "haproxy", "dns", "backup", "app"} <= set(recipe.debian)
    assert {"build", "patroni", "app", "object_store"} == set(recipe.locks)
    assert recipe.build <= {pin.name for found in recipe.locks.values() for pin in found}
    patroni = next(pin.version for pin in recipe.locks["patroni"] if pin.name == "patroni")
    assert tuple(int(part) for part in patroni.split(".")[:2]) >= (4, 1)


def test_added_package_changes_the_bundle_name(cloud: Cloud, home: Path) -> None:
    """Identical inputs give the same name."""
    before = read_bundle_recipe(cloud, TOPOLOGY, home).fingerprint
    assert before == read_bundle_recipe(cloud, TOPOLOGY, home).fingerprint
    (home / "roles/haproxy/packages.yml").write_text("debian: [socat, haproxy]", encoding="utf-8")
    assert read_bundle_recipe(cloud, TOPOLOGY, home).fingerprint != before


def test_packages_of_an_optional_role_are_only_for_clouds_with_its_kind(cloud: Cloud, home: Path) -> None:
    """A new role is found by its folder, and leaves the bundle of other clouds as it is."""
    without = cloud.model_copy(update={"services": cloud.of_kind("repository")})
    before = read_bundle_recipe(without, TOPOLOGY, home).fingerprint
    (home / "roles/resolver").mkdir()
    (home / "roles/resolver/packages.yml").write_text("{only_with: dns, debian: [unbound]}", encoding="utf-8")

    assert read_bundle_recipe(cloud, TOPOLOGY, home).debian["resolver"] == ("unbound",)
    assert read_bundle_recipe(without, TOPOLOGY, home).fingerprint == before


def test_unknown_image_is_assumed_to_be_minimal(cloud: Cloud, home: Path) -> None:
    """Only the packages that Ansible needs are assumed to be installed."""
    image = Image(file="images/debian-12.qcow2", disk_format="qcow2")
    assert (
        read_bundle_recipe(cloud.model_copy(update={"images": {"own": image}}), home, PLAYBOOKS_DIR).base
        == MINIMAL_PACKAGES
    )
    assert read_bundle_recipe(cloud, TOPOLOGY).base > MINIMAL_PACKAGES


@pytest.mark.parametrize(
    ("file", "old", "new", "detail"),
    [
        ("roles/patroni/packages.yml", "patroni[etcd3]>=4.1", "patroni[etcd3]>=99", "has 4."),
        ("roles/app/packages.yml", '"jinja2>=3.1.6"', "nothing-such", "nothing-such"),
        ("locks/app.txt", "typing-extensions==4", "typing-extensions==3", "typing-extensions 3"),
        ("locks/app.txt", "sha256:", "md5:", "not a pin with hashes"),
        ("bundle.yaml", "build:", "build: {", "bundle.yaml"),
    ],
)
def test_recipe_that_contradicts_itself_is_refused(
    cloud: Cloud, home: Path, file: str, old: str, new: str, detail: str
) -> None:
    """The message names the file, the package and both sides."""
    path = home / file
    text = path.read_text(encoding="utf-8")
    assert old in text
    path.write_text(text.replace(old, new), encoding="utf-8")
    with pytest.raises(InputInvalid) as refused:
        read_bundle_recipe(cloud, TOPOLOGY, home)
    assert detail in refused.value.say("en")
    assert refused.value.code == "bundle-input-invalid"
    assert str(home) in refused.value.where


def test_recipe_folder_lies_in_the_cache(cloud: Cloud, tmp_path: Path) -> None:
    """The folder's name is derived from the bundle's inputs."""
    recipe: BundleRecipe = read_bundle_recipe(cloud, TOPOLOGY)
    assert recipe.folder(tmp_path) == tmp_path / f"bundle-{recipe.fingerprint}"


def build_cloud(**programs: dict[str, Any]) -> Cloud:
    """Return a cloud of two Debian releases with a managed application for each program."""
    document = yaml.safe_load(CITY.read_text(encoding="utf-8"))
    document["images"]["debian-13"] = {"file": "debian-13.qcow2", "release": "trixie"}
    document["templates"]["newer"] = {**document["templates"]["web"], "image": "debian-13"}
    document["departments"]["petitions"]["applications"] = {
        name: {
            "template": "newer" if name == "new" else "web",
            "tier": "important",
            "program": {"units": ["a.service"], **keys},
        }
        for name, keys in programs.items()
    }
    return Cloud.model_validate(document)


def test_bundle_name_depends_on_what_programs_need_and_not_on_their_names() -> None:
    """A second application with the same packages and artifacts needs no new bundle."""
    artifact = {"file": "absent.tgz", "sha256": "a" * 64, "to": "/opt/a"}
    program = {"packages": ["redmine"], "artifacts": [artifact]}

    def name_bundle(**programs: dict[str, Any]) -> str:
        return read_bundle_recipe(build_cloud(**programs), TOPOLOGY).fingerprint

    assert name_bundle(one=program) == name_bundle(two=program, three=program, plain={})
    assert name_bundle(one=program) != name_bundle(one={**program, "packages": ["redmine", "puma"]})
    assert name_bundle(one=program) != name_bundle(one={**program, "artifacts": [{**artifact, "sha256": "b" * 64}]})


def test_packages_of_a_program_are_only_for_the_release_of_its_hosts() -> None:
    """Artifacts are kept once, in the bundle's top folder."""
    artifacts = [{"file": "absent.tgz", "sha256": "a" * 64, "to": "/opt/a"}]
    cloud = build_cloud(old={"packages": ["redmine"]}, new={"packages": ["puma"], "artifacts": artifacts})
    recipe = read_bundle_recipe(cloud, TOPOLOGY)

    assert [[one.names for one in part.programs] for part in (recipe, *recipe.newer)] == [[("redmine",)], [("puma",)]]
    assert [len(part.artifacts) for part in (recipe, *recipe.newer)] == [1, 0]


def test_bundle_without_programs_keeps_its_name() -> None:
    """The name is the one that earlier versions computed, so existing bundles stay valid."""
    recipe = BundleRecipe("bookworm", "amd64", "3.11", frozenset(), {"web": ("web",)}, {"build": ()}, frozenset())
    assert recipe.fingerprint == "632229b5da57"
    assert "application" not in read_bundle_recipe(build_cloud(), TOPOLOGY).debian
