"""Building a bundle with the real apt from a small archive, and detecting damage to it."""

import fcntl
import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.text import Text
from playbooks.controller.bundle import sums
from playbooks.controller.bundle.builder import Bundle, build_bundle, download_batches
from playbooks.controller.bundle.recipe import BundleRecipe
from playbooks.controller.bundle.stanzas import Stanza
from tests.playbooks.controller.bundle.conftest import Archive

pytestmark = [pytest.mark.slow, pytest.mark.skipif(shutil.which("apt-get") is None, reason="needs Debian's apt")]
RECIPE = BundleRecipe("bookworm", "amd64", "3.11", frozenset(), {"web": ("web",)}, {"build": ()}, frozenset({"shell"}))


@pytest.fixture
def stocked(archive: Archive) -> Archive:
    """Return an archive in which `web` needs what the image has, what it lacks, and one exact version."""
    archive.add("shell", depends="shell-base")
    archive.add("shell-base")
    archive.add("library", "1:2.0", depends="shell-base (= 1)")
    archive.add("web", depends="shell, library")
    return archive


def fill(archive: Archive, cache: Path, recipe: BundleRecipe = RECIPE, *, refresh: bool = False) -> Bundle:
    def listen(_: Text) -> None:
        """Hear nothing."""

    return build_bundle(recipe, cache, listen, refresh=refresh, etc=archive.etc)


def debs(made: Bundle) -> set[str]:
    return {path.name for path in (made.folder / "debs").iterdir()}


def test_bundle_has_the_roles_and_the_base_system(stocked: Archive, tmp_path: Path) -> None:
    """The image's own packages are in it, or they could never be patched."""
    made = fill(stocked, tmp_path / "cache")
    assert {name.split("_")[0] for name in debs(made)} == {"web", "library", "shell", "shell-base", "apt", "base-files"}
    assert json.loads((made.folder / "bundle.json").read_text())["debian"] == {"web": ["library=1:2.0", "web=1"]}
    assert (made.fetched, made.packages, made.wheels) == (6, 6, 0)
    assert not list((tmp_path / "cache").glob("*.part"))


def test_existing_bundle_is_not_fetched_again(stocked: Archive, tmp_path: Path) -> None:
    """The second run needs no archive at all."""
    fill(stocked, tmp_path / "cache")
    shutil.rmtree(stocked.home)
    assert fill(stocked, tmp_path / "cache").fetched == 0


def test_bundle_with_damage_is_refused_until_refreshed(stocked: Archive, tmp_path: Path) -> None:
    """The message names the file; a refresh fetches that one alone."""
    made = fill(stocked, tmp_path / "cache")
    spoilt = made.folder / "debs" / "library_2.0_amd64.deb"
    spoilt.write_bytes(b"no")
    with pytest.raises(InputInvalid, match=r"library_2\.0") as caught:
        fill(stocked, tmp_path / "cache")
    assert caught.value.code == "bundle-corrupt"
    assert fill(stocked, tmp_path / "cache", refresh=True).fetched == 1
    assert sums.find_mismatches(sums.read_checksums(made.folder), sums.compute_checksums(made.folder)) == []


def test_bundle_with_a_new_role_fetches_only_the_new_package(stocked: Archive, tmp_path: Path) -> None:
    """Packages are reused from other bundles on the machine."""
    fill(stocked, tmp_path / "cache")
    stocked.add("more")
    made = fill(stocked, tmp_path / "cache", replace(RECIPE, debian={"web": ("web",), "more": ("more",)}))
    assert (made.fetched, made.packages) == (1, 7)


def test_interrupted_bundle_keeps_its_downloads(stocked: Archive, tmp_path: Path) -> None:
    """The error names the missing package, and the next run fetches only that one."""
    missing = stocked.home / "web_1_amd64.deb"
    aside = missing.rename(tmp_path / "aside.deb")
    cache = tmp_path / "cache"
    with pytest.raises(OutsideFailed, match=r"web_1_amd64\.deb"):
        fill(stocked, cache)
    assert not RECIPE.folder(cache).exists()
    aside.rename(missing)
    assert debs(fill(stocked, cache)) > {"web_1_amd64.deb", "library_2.0_amd64.deb", "shell-base_1_amd64.deb"}


def test_bundle_of_an_unknown_package_names_role_and_package(stocked: Archive, tmp_path: Path) -> None:
    """The error names the role that needs the package."""
    with pytest.raises(OutsideFailed, match=r"role web: .*webb"):
        fill(stocked, tmp_path / "cache", replace(RECIPE, debian={"web": ("webb",)}))


def test_bundle_ignores_third_party_sources(stocked: Archive, tmp_path: Path) -> None:
    """Only Debian's own sources on the machine are used."""
    stocked.publish(origin="Elsewhere")
    with pytest.raises(InputInvalid, match=r"bookworm") as caught:
        fill(stocked, tmp_path / "cache")
    assert caught.value.code == "apt-suite-missing"


def test_bundle_that_another_process_fills_is_refused(stocked: Archive, tmp_path: Path) -> None:
    """Two concurrent builds would corrupt the bundle."""
    cache = tmp_path / "cache"
    cache.mkdir()
    with (cache / f"{RECIPE.folder(cache).name}.lock").open("a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        with pytest.raises(GateRefused):
            fill(stocked, cache)


def test_bundle_can_be_read_by_two_processes(stocked: Archive, tmp_path: Path) -> None:
    """Two deployments on one machine may begin together."""
    cache = tmp_path / "cache"
    made = fill(stocked, cache)
    with made.folder.with_name(f"{made.folder.name}.lock").open("a") as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        assert fill(stocked, cache).fetched == 0


def test_batches_keep_order_and_end_at_their_size() -> None:
    """A batch closes with the package that fills it."""
    stanzas = [Stanza(f"Package: p{n}\nSize: {size}\n") for n, size in enumerate((11_000_000, 2_000_000, 5))]
    assert [[s.name for s in batch] for batch in download_batches(stanzas)] == [["p0", "p1"], ["p2"]]


def test_refresh_covers_what_hosts_have_and_keeps_their_versions(stocked: Archive, tmp_path: Path) -> None:
    """Only the latest intermediate version is kept; a package that Debian lacks is skipped."""
    stocked.add("kernel")
    installed = [("bookworm", name, "1") for name in ("web", "kernel", "agent")]
    for version in "1234":
        stocked.add("web", version)
        made = build_bundle(RECIPE, tmp_path, lambda _: None, refresh=True, etc=stocked.etc, installed=installed)

    assert {name.split("_")[1] for name in debs(made) if name.startswith("web")} == {"1", "3", "4"}
    assert "kernel_1_amd64.deb" in debs(made)
    assert [(one.source, one.old, one.new, one.advisories) for one in made.updates] == [("web", "3", "4", None)]
