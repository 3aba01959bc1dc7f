"""The Debian packages of programs in a bundle, resolved by the real apt."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from playbooks.controller.bundle.apt import Apt
from playbooks.controller.bundle.builder import Bundle
from playbooks.controller.bundle.programs import ProgramPackages
from playbooks.controller.bundle.stanzas import parse_stanzas
from tests.playbooks.controller.bundle.conftest import Archive
from tests.playbooks.controller.bundle.test_builder import RECIPE, debs, fill

pytestmark = [pytest.mark.slow, pytest.mark.skipif(shutil.which("apt-get") is None, reason="needs Debian's apt")]
BASE = {"apt", "base-files", "shell"}


@pytest.fixture
def stocked(archive: Archive) -> Archive:
    """Return an archive in which `tracker` has alternatives, a virtual dependency and a recommendation."""
    for name in ("shell", "tracker-sqlite", "passenger"):
        archive.add(name)
    archive.add("clock", provides="time-daemon", conflicts="time-daemon")
    archive.add("other-clock", provides="time-daemon", conflicts="time-daemon")
    archive.add("runtime", "1:3.1+b1", provides="interpreter")
    archive.add("tracker-pgsql", conflicts="tracker-sqlite")
    archive.add("tracker", depends="tracker-sqlite | tracker-pgsql, interpreter", recommends="passenger")
    return archive


def build(archive: Archive, cache: Path, *lists: tuple[str, ...]) -> Bundle:
    programs = tuple(ProgramPackages(f"office-app{n}", f"key{n}", names) for n, names in enumerate(lists))
    return fill(archive, cache, replace(RECIPE, debian={"base": ("clock",)}, programs=programs))


def list_names(bundle: Bundle) -> set[str]:
    return {name.split("_")[0] for name in debs(bundle)} - BASE - {"clock"}


def resolve_on_host(bundle: Bundle, folder: Path, names: tuple[str, ...]) -> set[str]:
    """Return what apt installs for `names` if the bundle is its only source."""
    host = Archive(folder / "copy", folder / "etc")
    shutil.copytree(bundle.folder, host.home)
    release = host.home / "Release"
    release.write_text(release.read_text().replace("Origin: govcloud", "Origin: Debian"))
    host.etc.mkdir()
    (host.etc / "sources.list").write_text(f"deb [trusted=yes] file:{host.home} ./\n")
    apt = Apt(folder / "apt", "bookworm", "amd64", host.etc)
    apt.prepare()
    apt.pretend_installed(one for one in parse_stanzas((host.home / "Packages").read_text()) if one.name in BASE)
    return {name for name, _ in apt.resolve_packages(names)}


def test_listed_alternative_is_the_only_one_in_the_bundle(stocked: Archive, tmp_path: Path) -> None:
    """A virtual dependency brings its provider, and a recommendation brings nothing."""
    bundle = build(stocked, tmp_path / "cache", ("tracker", "tracker-pgsql"))
    assert list_names(bundle) == {"tracker", "tracker-pgsql", "runtime"}


def test_programs_that_conflict_share_a_bundle_and_install_from_it(stocked: Archive, tmp_path: Path) -> None:
    """Each host gets its own alternative from the bundle alone, and the second program reuses the first's files."""
    first, second = ("tracker", "tracker-pgsql"), ("tracker",)
    build(stocked, tmp_path / "cache", first)
    bundle = build(stocked, tmp_path / "cache", first, second)

    assert bundle.fetched == 1
    assert resolve_on_host(bundle, tmp_path / "one", first) == {"tracker", "tracker-pgsql", "runtime"}
    assert resolve_on_host(bundle, tmp_path / "two", second) == {"tracker", "tracker-sqlite", "runtime"}


@pytest.mark.parametrize("name", ["trackr", "interpreter", "track.r", "clock-"])
def test_unknown_package_names_the_application_and_the_key(stocked: Archive, tmp_path: Path, name: str) -> None:
    """A virtual package, a pattern and a removal are refused too, although apt would accept them."""
    with pytest.raises(InputInvalid) as caught:
        build(stocked, tmp_path / "cache", ("tracker",), ("passenger", name))
    assert (caught.value.code, caught.value.where) == ("program-package-unknown", "key1")
    assert {"office-app1:", name} <= set(caught.value.what.en.split())


def test_package_that_would_displace_the_platform_is_refused(stocked: Archive, tmp_path: Path) -> None:
    """The error names the conflicting package, before any host is touched."""
    with pytest.raises(InputInvalid, match="other-clock") as caught:
        build(stocked, tmp_path / "cache", ("other-clock",))
    assert (caught.value.code, caught.value.where) == ("program-packages-conflict", "key0")
