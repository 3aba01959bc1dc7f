"""Caching base images and choosing their package sources."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from lab.hosts import base
from lab.hosts.base import base_image_path, ensure_base_image, source_lines
from lab.hosts.recipe import BaseImageRecipe

RECIPE = "suite: bookworm\narchitecture: amd64\n"
TOLD = """http://mirror.example/debian bookworm main
http://mirror.example/debian bookworm-updates main
http://mirror.example/debian bookworm contrib
http://mirror.example/security bookworm-security main
https://elsewhere.example/apt stable main

http://mirror.example/debian bookworm main
"""


def test_base_path_depends_on_the_recipe(tmp_path: Path) -> None:
    """A changed recipe gets a new base image; an unchanged one reuses the same."""
    assert base_image_path(tmp_path, RECIPE) == base_image_path(tmp_path, RECIPE)
    assert base_image_path(tmp_path, RECIPE) != base_image_path(tmp_path, RECIPE + "packages: [jq]\n")


@pytest.mark.parametrize("suite", ["bookworm", "trixie"])
def test_apt_sources_are_the_machines_for_that_release(suite: str) -> None:
    """Other releases, components and archives are excluded, and nothing is listed twice."""
    lines = list(source_lines(TOLD, BaseImageRecipe(suite=suite, architecture="amd64")))

    assert [line.split("] ")[-1].removeprefix("deb ") for line in lines] == [
        f"http://mirror.example/debian {suite} main",
        f"http://mirror.example/debian {suite}-updates main",
        f"http://mirror.example/security {suite}-security main",
    ]


def test_cached_base_image_is_not_rebuilt(tmp_path: Path) -> None:
    """A base image in the cache is used unchanged."""
    made = base_image_path(tmp_path, RECIPE)
    made.mkdir()

    assert ensure_base_image(tmp_path, RECIPE) == made
    assert list(tmp_path.iterdir()) == [made]


def test_interrupted_build_starts_from_scratch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Leftovers of a killed build are removed, and an incomplete image never gets the final name."""
    made = base_image_path(tmp_path, RECIPE)
    left = made.with_name(f"{made.name}.draft-4194305")
    (left / "root").mkdir(parents=True)

    def build(recipe: BaseImageRecipe, draft: Path) -> None:
        assert not made.exists()
        assert draft.name == f"{made.name}.draft-{os.getpid()}"
        draft.mkdir()

    monkeypatch.setattr(base, "_build", build)

    assert ensure_base_image(tmp_path, RECIPE) == made
    assert made.is_dir()
    assert not left.exists()


def test_invalid_recipe_is_refused(tmp_path: Path) -> None:
    """A regular disk image cannot boot in the lab."""
    with pytest.raises(InputInvalid):
        ensure_base_image(tmp_path, "QFI\xfb")


@pytest.mark.slow
@pytest.mark.parametrize("image", [b"a" * (64 * 1024 + 1), b"\xff\xfe\x00"])
def test_main_reports_an_image_that_is_not_a_recipe(tmp_path: Path, image: bytes) -> None:
    """Nova runs the build in a subprocess, which exits with the reason and changes nothing."""
    done = subprocess.run(
        [sys.executable, "-m", "lab.hosts.base", tmp_path], input=image, capture_output=True, timeout=60, check=False
    )

    assert done.returncode == InputInvalid.exit_code
    assert b"recipe" in done.stderr
    assert list(tmp_path.iterdir()) == []
