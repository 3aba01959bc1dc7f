"""Starts a lab: creates what is missing and leaves alone what is already running."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from govcloud.errors import GateRefused, OutsideFailed
from govcloud.text import Text
from lab import check, clouds, network
from lab.addresses import choose_slot
from lab.hosts.base import make_base
from lab.hosts.limits import raise_limits
from lab.locks import locked
from lab.namespaces import is_inside
from lab.openstack import config, database, install, launch, template
from lab.outages import dark
from lab.passwords import Passwords, keep_passwords, write_private
from lab.personal import personalise
from lab.place import Place
from lab.services import SERVICES, Service
from lab.settings import keep_boot
from lab.site import LabSite, plan_sites
from topology.model import Cloud

Listen = Callable[[str, str, float], None]
Started = dict[Service, list[LabSite]]


@dataclass(frozen=True)
class Raised:
    """The result of `lab up`; `changed` is False if the lab was already running, and `hint` may be empty."""

    sites: tuple[LabSite, ...]
    clouds_yaml: Path
    changed: bool
    hint: Text


@dataclass
class _Watch:
    """Reports each finished stage to the listener, with its site ("" for the machine) and the elapsed seconds."""

    listen: Listen
    began: float = field(default_factory=time.monotonic)

    def tell(self, site: str, stage: str) -> None:
        self.listen(site, stage, time.monotonic() - self.began)


def up(
    cloud: Cloud,
    place: Place,
    listen: Listen,
    *,
    recipes: Sequence[Path] = (),
    boot: config.Boot | None = None,
    despite: Collection[str] = (),
) -> Raised:
    """Start the cloud's lab, building the base images for `recipes` in parallel. A rerun resumes after a failure.

    The listener receives the stages installed, checked, template, base and published for the machine (site ""), and
    prepared and ready for each site. `boot` selects which servers really boot; None keeps the stored mode. Powered-off
    sites stay off unless they are listed in `power_on`.

    Raises GateRefused if a prerequisite is missing or another `lab up` is running, OutsideFailed if a stage fails.
    """
    watch = _Watch(listen)
    _refuse_seat(place)
    check.refuse(check.quick(cloud, place))
    with locked(place.run / "up.lock"):
        if install.missing_packages():
            install.install_packages()
        with _bases(recipes, place.cache, watch):
            return _up(cloud, place, watch, boot, despite)


def _refuse_seat(place: Place) -> None:
    if is_inside(place.mark):
        raise GateRefused(
            Text(
                "the lab cannot be started or powered on from a site's operator workstation",
                "不能从站点内的运维终端启动实验环境或恢复供电",
            ),
            code="lab-inside-site",
            where=place.cloud,
            fix=Text(
                "leave the site's shell and run the command on the lab machine", "请退出站点内的 shell，在本机上执行"
            ),
        )


@contextmanager
def _bases(recipes: Sequence[Path], cache: Path, watch: _Watch) -> Iterator[None]:
    """Build the base images in the background during the block; an error in the block takes precedence."""

    def build() -> None:
        for recipe in recipes:
            make_base(cache, recipe.read_text(errors="replace"))
        watch.tell("", "base")

    with ThreadPoolExecutor(1) as pool:
        bases = pool.submit(build) if recipes else None
        yield
        if bases:
            bases.result()


def _up(cloud: Cloud, place: Place, watch: _Watch, boot: config.Boot | None, despite: Collection[str]) -> Raised:
    raise_limits()
    venv = install.install_openstack(place.cache)
    watch.tell("", "installed")
    check.refuse(check.check(cloud, place))
    watch.tell("", "checked")
    pristine = template.make_template(place, venv)
    watch.tell("", "template")
    passwords = _own(place)
    hosting = config.Hosting(keep_boot(place, boot), place.cache)
    sites = assign(cloud, place)
    entries = {site.entry: clouds.entry(site, passwords.admin) for site in sites}
    clouds.refuse_taken(place, entries)
    without = dark(place).keys() - {*despite}
    lit = [site for site in sites if site.name not in without]
    installation = _Installation(venv, pristine, passwords, hosting)
    changed = _raise_sites(lit, installation, watch, lambda: network.raise_network(cloud, place, sites))
    file = clouds.publish(place, entries)
    watch.tell("", "published")
    return Raised(sites, file, changed, _hint(place, file))


def _own(place: Place) -> Passwords:
    place.root.mkdir(mode=0o700, parents=True, exist_ok=True)
    return keep_passwords(place.root)


def assign(cloud: Cloud, place: Place) -> tuple[LabSite, ...]:
    """Return the sites with their stored addresses, or with newly allocated ones, and store the allocation."""
    path = place.root / "addresses.json"
    kept = json.loads(path.read_text()) if path.exists() else {}
    taken = [route.network for route in network.machine_routes(place.mark)]
    slot = choose_slot(place.cloud, cloud.management, taken, kept.get("slot"))
    if slot is None:
        raise GateRefused(
            Text("no free /24 is left in 198.18.0.0/15 for the lab", "198.18.0.0/15 中已没有可供实验环境使用的 /24"),
            code="lab-addresses-exhausted",
            where=place.cloud,
        )
    sites = plan_sites(cloud, place, slot, kept.get("sites", {}))
    numbers = {site.name: site.number for site in sites}
    now = {"slot": slot, "sites": {**kept.get("sites", {}), **numbers}}
    if now != kept:
        write_private(path, json.dumps(now))
    return sites


def known_sites(cloud: Cloud, place: Place) -> tuple[LabSite, ...]:
    """Return the sites of a lab that has been started; raise OutsideFailed if it has not."""
    path = place.root / "addresses.json"
    if not path.exists():
        raise not_up(place)
    kept = json.loads(path.read_text())
    return plan_sites(cloud, place, kept["slot"], kept["sites"])


def not_up(place: Place) -> OutsideFailed:
    """Return the error for a lab that was never started or has been taken down."""
    return OutsideFailed(
        Text("this lab is not running", "该实验环境未运行"),
        code="lab-not-running",
        where=place.cloud,
        fix=Text("run `govcloud lab up TOPOLOGY`", "请执行 govcloud lab up 拓扑文件"),
    )


@dataclass(frozen=True)
class _Installation:
    """The inputs that all sites share: the OpenStack virtualenv, database template, passwords and boot settings."""

    venv: Path
    pristine: Path
    passwords: Passwords
    hosting: config.Hosting


def _raise_sites(
    sites: Sequence[LabSite], installation: _Installation, watch: _Watch, wire: Callable[[], bool]
) -> bool:
    """Start the sites and wait until all their services respond; return whether anything had to be started.

    The network is set up first, because Nova boots its existing servers as soon as it starts.
    """

    def prepare(site: LabSite) -> None:
        _prepare(site, installation)
        watch.tell(site.name, "prepared")

    with ThreadPoolExecutor(max(1, len(sites))) as pool:
        list(pool.map(prepare, sites))
    wired = wire()
    absent = launch.missing(sites)
    waiting = [
        site for site in sites if not ready_mark(site).exists() or any(site in where for where in absent.values())
    ]
    for site in waiting:
        ready_mark(site).unlink(missing_ok=True)
    if absent:
        launch.start(absent, installation.venv, sites[0].folder.parent / "zygotes.log")

    def finish(site: LabSite) -> None:
        launch.await_site(site, installation.passwords.admin)
        ready_mark(site).touch()
        watch.tell(site.name, "ready")

    with ThreadPoolExecutor(max(1, len(sites))) as pool:
        list(pool.map(finish, waiting))
    return wired or bool(waiting)


def ready_mark(site: LabSite) -> Path:
    """Return the marker file that exists once all services of the site have responded."""
    return site.run / "ready"


def _prepare(site: LabSite, installation: _Installation) -> None:
    """Set up a site's namespace, directories, configuration and database; stop services whose settings changed."""
    network.connect(site)
    for folder in (site.etc, site.state, site.log, site.run):
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    outdated = _configure(site, installation)
    launch.stop(site, outdated)
    database.clone(installation.pristine, site)
    log = site.log / "mariadb.log"
    database.start(site.data, site.socket, log, site.namespace)
    database.wait(site.data, site.socket, log)
    personalise(site, installation.passwords)


def _configure(site: LabSite, installation: _Installation) -> list[Service]:
    """Write the configuration files that changed and return the services that must restart."""
    outdated = []
    for name, text in config.render(
        site, installation.venv, installation.passwords.service, installation.hosting
    ).items():
        path = site.etc / name
        if not path.exists() or path.read_text() != text:
            write_private(path, text)
            outdated += [service for service in SERVICES if name.startswith(service.name)]
    return outdated


def _hint(place: Place, file: Path) -> Text:
    if file == place.clouds_yaml:
        return Text("", "")
    return Text(
        f"{place.clouds_yaml} was not written by the lab and is unchanged; run: export OS_CLIENT_CONFIG_FILE={file}",
        f"{place.clouds_yaml} 是您自己的文件，未作改动：请执行 export OS_CLIENT_CONFIG_FILE={file}",
    )
