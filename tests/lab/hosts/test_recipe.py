"""Reading the recipe of a base image."""

from pathlib import Path

import pytest

import topology
from govcloud.errors import InputInvalid
from lab.hosts.recipe import find_recipes, parse_recipe
from topology.load import load_cloud

TOPOLOGY = Path(topology.__path__[0])
SMALL = "suite: bookworm\narchitecture: amd64\n"


def test_shipped_recipe_has_a_user_and_no_services() -> None:
    """Ansible logs in as debian, and services are installed from the cloud's repository."""
    recipe = parse_recipe((TOPOLOGY / "images/debian-12.yaml").read_text())

    assert recipe.user == "debian"
    assert {"openssh-server", "python3", "sudo", "cloud-init"} <= set(recipe.packages)
    assert not {"postgresql-15", "etcd-server", "haproxy"} & set(recipe.packages)


@pytest.mark.parametrize(
    "text",
    [
        "",
        "\x00\x01binary",
        "aaaa" * 100,
        SMALL + "packages: [curl, '$(reboot)']",
        SMALL + "packages: ['--hook=x']",
        SMALL + "user: root;id",
        SMALL + "suite: ../x",
        SMALL + "hooks: [rm]",
    ],
)
def test_invalid_recipe_is_refused(text: str) -> None:
    """Binary data, unknown keys and values that could inject commands are rejected."""
    with pytest.raises(InputInvalid) as caught:
        parse_recipe(text)
    assert caught.value.code == "lab-recipe-invalid"


def test_example_recipes_are_its_yaml_images() -> None:
    """`lab up` builds the recipes that the topology's images name, relative to the topology file."""
    path = TOPOLOGY / "quanzhou.yaml"

    assert find_recipes(load_cloud(path), path) == [TOPOLOGY / "images/debian-12.yaml"]
