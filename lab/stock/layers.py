"""The cached filesystem layers of a new site: Debian with its packages, and the result of configuring them."""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Callable
from pathlib import Path

from lab.commands import run
from lab.hosts.base import unpack
from lab.hosts.recipe import Recipe, parse
from lab.locks import locked
from lab.openstack.install import install_packages
from lab.stock import cloud, machine, settings
from lab.stock.place import REGION, StockPlace

HERE = Path(__file__).parent
SCRIPT = "root/configure.sh"
CONFIGURE_S = 1800.0
LONGEST_S = 3600.0


def install_tools(place: StockPlace) -> None:
    """Install the missing build tools on this machine, under a lock because the site and guest build concurrently."""
    with locked(place.run / "tools.lock", seconds=LONGEST_S):
        install_packages()


def kept(folder: Path, build: Callable[[Path], None]) -> Path:
    """Return a cache directory, calling `build` to fill it if it is missing. Discards an interrupted build."""
    if folder.exists():
        return folder
    with locked(folder.with_name(f"{folder.name}.lock"), seconds=LONGEST_S):
        if not folder.exists():
            draft = folder.with_name(f"{folder.name}.draft")
            run("rm", "-rf", "--one-file-system", draft, seconds=120)
            draft.mkdir(parents=True)
            build(draft)
            draft.rename(folder)
    return folder


def recipe(name: str) -> Recipe:
    """Load a recipe: the Debian release and the packages to install."""
    return parse((HERE / name).read_text(encoding="utf-8"))


def installed(place: StockPlace) -> Path:
    """Return the directory whose `root` has the packages installed but has never been booted."""
    wanted = recipe("site.yaml")
    return kept(place.cache / f"installed-{key(wanted.model_dump_json())}", lambda draft: _install(wanted, draft))


def _install(wanted: Recipe, draft: Path) -> None:
    root = draft / "root"
    unpack(wanted, root, LONGEST_S)
    # Replace the host name and name servers that were copied from this machine.
    (root / "etc/hostname").write_text("stock\n")
    (root / "etc/hosts").write_text("127.0.0.1 localhost stock\n")
    (root / "etc/resolv.conf").write_text("")


def configured(place: StockPlace) -> tuple[Path, Path]:
    """Return a new site's layers, topmost first. Its namespaces must exist and its container must be stopped."""
    below = installed(place)
    made_of = (below.name, _script(), *settings.files("").values())
    above = kept(place.cache / f"configured-{key(*made_of)}", lambda draft: _configure(below / "root", draft))
    return above, below / "root"


def _configure(root: Path, draft: Path) -> None:
    password = secrets.token_hex(20)
    for name, text in {**settings.files(password), SCRIPT: _script()}.items():
        path = draft / "upper" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    clouds = draft / "clouds.yaml"
    cloud.write_clouds(clouds, password)

    def part(*words: str) -> None:
        machine.inside("bash", f"/{SCRIPT}", *words, stdin=f"{password}\n", seconds=CONFIGURE_S)

    try:
        machine.boot([root], draft, "--unit=basic.target")  # do not start OpenStack yet
        part("databases", REGION, settings.KEYSTONE)
        with cloud.connected(clouds) as admin:
            cloud.register(admin, password)
        part("services")
        with cloud.connected(clouds) as admin:
            cloud.provide(admin)
    finally:
        machine.halt()


def _script() -> str:
    return (HERE / "configure.sh").read_text(encoding="utf-8")


def key(*texts: str) -> str:
    """Return a short hash of a cache directory's inputs, for use in its name."""
    return hashlib.sha256("\0".join(texts).encode()).hexdigest()[:12]
