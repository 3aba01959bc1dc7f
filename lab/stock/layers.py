"""Builds and caches the stock OpenStack site's two filesystem layers: installed packages, and their configuration."""

import hashlib
import secrets
from collections.abc import Callable
from pathlib import Path

from lab.commands import run_command
from lab.hosts.base import bootstrap_rootfs
from lab.hosts.recipe import BaseImageRecipe, parse_recipe
from lab.locks import file_lock
from lab.openstack.install import install_packages
from lab.stock import cloud, machine, settings
from lab.stock.layout import API_ADDRESS, REGION, StockPaths

HERE = Path(__file__).parent
SCRIPT = "root/configure.sh"
CONFIGURE_TIMEOUT_S = 1800.0
BUILD_TIMEOUT_S = 3600.0


def install_tools(paths: StockPaths) -> None:
    """Install the missing build tools on this machine, under a lock because the site and guest build concurrently."""
    with file_lock(paths.run / "tools.lock", seconds=BUILD_TIMEOUT_S):
        install_packages()


def ensure_cached(folder: Path, build: Callable[[Path], None]) -> Path:
    """Return a cache directory, calling `build` to fill it if it is missing. Discards an interrupted build."""
    if folder.exists():
        return folder
    with file_lock(folder.with_name(f"{folder.name}.lock"), seconds=BUILD_TIMEOUT_S):
        if not folder.exists():
            draft = folder.with_name(f"{folder.name}.draft")
            run_command("rm", "-rf", "--one-file-system", draft, seconds=120)
            draft.mkdir(parents=True)
            build(draft)
            draft.rename(folder)
    return folder


def load_recipe(name: str) -> BaseImageRecipe:
    """Load a base image recipe, which lists the Debian release and the packages to install."""
    return parse_recipe((HERE / name).read_text(encoding="utf-8"))


def ensure_installed_layer(paths: StockPaths) -> Path:
    """Return the directory whose `root` has the packages installed but has never been booted."""
    wanted = load_recipe("site.yaml")
    return ensure_cached(
        paths.cache / f"installed-{cache_key(wanted.model_dump_json())}", lambda draft: _install(wanted, draft)
    )


def _install(wanted: BaseImageRecipe, draft: Path) -> None:
    root = draft / "root"
    bootstrap_rootfs(wanted, root, BUILD_TIMEOUT_S)
    # Replace the host name and name servers that were copied from this machine.
    (root / "etc/hostname").write_text("stock\n")
    (root / "etc/hosts").write_text("127.0.0.1 localhost stock\n")
    (root / "etc/resolv.conf").write_text("")


def ensure_configured_layers(paths: StockPaths) -> tuple[Path, Path]:
    """Return the overlay filesystem layers for a new site, topmost first, building them if they are not cached.

    The site's network namespaces must exist and its container must be stopped.
    """
    below = ensure_installed_layer(paths)
    made_of = (below.name, _read_script(), *settings.render_config_files("").values())
    above = ensure_cached(
        paths.cache / f"configured-{cache_key(*made_of)}", lambda draft: _configure(below / "root", draft)
    )
    return above, below / "root"


def _configure(root: Path, draft: Path) -> None:
    password = secrets.token_hex(20)
    for name, text in {**settings.render_config_files(password), SCRIPT: _read_script()}.items():
        path = draft / "upper" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    clouds = draft / "clouds.yaml"
    cloud.write_clouds(clouds, password)

    def part(*argv: str) -> None:
        machine.run_in_container("bash", f"/{SCRIPT}", *argv, stdin=f"{password}\n", seconds=CONFIGURE_TIMEOUT_S)

    try:
        machine.boot([root], draft, "--unit=basic.target")  # do not start OpenStack yet
        part("databases", REGION, settings.KEYSTONE)
        with cloud.connect_as_admin(clouds) as admin:
            cloud.register_services(admin, password)
        part("storage", settings.CEPH_ID, API_ADDRESS)
        part("services")
        with cloud.connect_as_admin(clouds) as admin:
            cloud.create_provider_network(admin)
    finally:
        machine.halt()


def _read_script() -> str:
    return (HERE / "configure.sh").read_text(encoding="utf-8")


def cache_key(*texts: str) -> str:
    """Return a short hash of a cache directory's inputs, for use in its name."""
    return hashlib.sha256("\0".join(texts).encode()).hexdigest()[:12]
