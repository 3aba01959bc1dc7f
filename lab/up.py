"""Starts a lab: creates what is missing and leaves alone what is already running."""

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
from lab.guests import start_interrupted_hosts
from lab.hosts.base import ensure_base_image
from lab.hosts.limits import raise_kernel_limits
from lab.hosts.recipe import parse_recipe
from lab.layout import LabLayout
from lab.locks import file_lock
from lab.namespaces import is_in_lab_namespace
from lab.openstack import config, database, install, launch, template
from lab.openstack.config import BootMode
from lab.passwords import LabPasswords, ensure_passwords, write_private
from lab.power_state import read_powered_off
from lab.services import SERVICES, OpenStackService
from lab.site import LabSite, plan_sites
from lab.site_identity import set_site_identity
from topology.model import Cloud

StageListener = Callable[[str, str, float], None]


@dataclass(frozen=True)
class LabStartResult:
    """The result of `lab up`; `changed` is False if the lab was already running, and `hint` may be empty."""

    sites: tuple[LabSite, ...]
    clouds_yaml: Path
    changed: bool
    hint: Text


@dataclass
class _StageReporter:
    """Reports each finished stage to the listener, with its site ("" for the machine) and the elapsed seconds."""

    listen: StageListener
    began: float = field(default_factory=time.monotonic)

    def report(self, site: str, stage: str) -> None:
        self.listen(site, stage, time.monotonic() - self.began)


def start_lab(
    cloud: Cloud,
    layout: LabLayout,
    listen: StageListener,
    *,
    recipes: Sequence[Path] = (),
    boot: config.BootMode | None = None,
    power_on: Collection[str] = (),
) -> LabStartResult:
    """Start the cloud's lab, building the base images for `recipes` in parallel. A rerun resumes after a failure.

    The listener receives the stages installed, checked, template, base and published for the machine (site ""), and
    prepared and ready for each site. `boot` selects which servers really boot; None keeps the stored mode. Powered-off
    sites stay off unless they are listed in `power_on`. Without `power_on`, the hosts that went down with their site
    or with the lab are started too.

    Raises GateRefused if a prerequisite is missing or another `lab up` is running, OutsideFailed if a stage fails.
    """
    reporter = _StageReporter(listen)
    _require_outside_site(layout)
    check.require_prerequisites(check.check_basics(cloud, layout))
    with file_lock(layout.run / "up.lock"):
        if install.missing_packages():
            install.install_packages()
        with _building_base_images(recipes, layout.cache, reporter):
            return _start_lab(cloud, layout, reporter, boot, power_on)


def _require_outside_site(layout: LabLayout) -> None:
    if is_in_lab_namespace(layout.name_prefix):
        raise GateRefused(
            Text(
                "the lab cannot be started or powered on from a site's operator workstation",
                "不能从站点内的运维终端启动实验环境或恢复供电",
            ),
            code="lab-inside-site",
            where=layout.cloud,
            fix=Text(
                "leave the site's shell and run the command on the lab machine", "请退出站点内的 shell，在本机上执行"
            ),
        )


@contextmanager
def _building_base_images(recipes: Sequence[Path], cache: Path, reporter: _StageReporter) -> Iterator[None]:
    """Build the hosts' base images in the background while the `with` block runs.

    If both the block and a build fail, the block's error is raised.
    """

    def build() -> None:
        for recipe in recipes:
            if parse_recipe(text := recipe.read_text(errors="replace")).has_kernel:
                install.install_packages(install.VIRTUAL_MACHINE_PACKAGES)
            ensure_base_image(cache, text)
        reporter.report("", "base")

    with ThreadPoolExecutor(1) as pool:
        bases = pool.submit(build) if recipes else None
        yield
        if bases:
            bases.result()


def _start_lab(
    cloud: Cloud, layout: LabLayout, reporter: _StageReporter, boot: config.BootMode | None, power_on: Collection[str]
) -> LabStartResult:
    raise_kernel_limits()
    venv = install.install_openstack(layout.cache)
    reporter.report("", "installed")
    check.require_prerequisites(check.check_prerequisites(cloud, layout))
    reporter.report("", "checked")
    pristine = template.ensure_template(layout, venv)
    reporter.report("", "template")
    passwords = _prepare_lab_root(layout)
    hosting = config.BootSettings(resolve_boot_mode(layout, boot), layout.cache)
    sites = assign_addresses(cloud, layout)
    entries = {site.entry: clouds.build_entry(site, passwords.admin) for site in sites}
    clouds.require_free_names(layout, entries)
    powered_off = read_powered_off(layout).keys() - {*power_on}
    powered_sites = [site for site in sites if site.name not in powered_off]
    installation = _Installation(venv, pristine, passwords, hosting)
    changed = _start_sites(powered_sites, installation, reporter, lambda: network.start_network(cloud, layout, sites))
    file = clouds.publish_entries(layout, entries)
    reporter.report("", "published")
    if not power_on:
        changed |= start_interrupted_hosts(powered_sites, passwords.admin)
    return LabStartResult(sites, file, changed, _clouds_yaml_hint(layout, file))


def _prepare_lab_root(layout: LabLayout) -> LabPasswords:
    layout.root.mkdir(mode=0o700, parents=True, exist_ok=True)
    return ensure_passwords(layout.root)


def assign_addresses(cloud: Cloud, layout: LabLayout) -> tuple[LabSite, ...]:
    """Return the lab's sites with their addresses: those stored earlier, or else newly allocated and stored ones."""
    path = layout.root / "addresses.json"
    stored = json.loads(path.read_text()) if path.exists() else {}
    taken = [route.network for route in network.read_machine_routes(layout.name_prefix)]
    slot = choose_slot(layout.cloud, cloud.management, taken, stored.get("slot"))
    if slot is None:
        raise GateRefused(
            Text("no free /24 is left in 198.18.0.0/15 for the lab", "198.18.0.0/15 中已没有可供实验环境使用的 /24"),
            code="lab-addresses-exhausted",
            where=layout.cloud,
        )
    sites = plan_sites(cloud, layout, slot, stored.get("sites", {}))
    numbers = {site.name: site.number for site in sites}
    now = {"slot": slot, "sites": {**stored.get("sites", {}), **numbers}}
    if now != stored:
        write_private(path, json.dumps(now))
    return sites


def load_sites(cloud: Cloud, layout: LabLayout) -> tuple[LabSite, ...]:
    """Return the sites of a lab that has been started; raise OutsideFailed if it has not."""
    path = layout.root / "addresses.json"
    if not path.exists():
        raise lab_not_running_error(layout)
    stored = json.loads(path.read_text())
    return plan_sites(cloud, layout, stored["slot"], stored["sites"])


def lab_not_running_error(layout: LabLayout) -> OutsideFailed:
    """Return the error for a lab that was never started or has been taken down."""
    return OutsideFailed(
        Text("this lab is not running", "该实验环境未运行"),
        code="lab-not-running",
        where=layout.cloud,
        fix=Text("run `govcloud lab up TOPOLOGY`", "请执行 govcloud lab up 拓扑文件"),
    )


@dataclass(frozen=True)
class _Installation:
    """The inputs that all sites share: the OpenStack virtualenv, database template, passwords and boot settings."""

    venv: Path
    pristine: Path
    passwords: LabPasswords
    hosting: config.BootSettings


def _start_sites(
    sites: Sequence[LabSite], installation: _Installation, reporter: _StageReporter, wire: Callable[[], bool]
) -> bool:
    """Start the sites and wait until all their services respond; return whether anything had to be started.

    The network is set up first, because Nova completes interrupted boots as soon as it starts.
    """

    def prepare(site: LabSite) -> None:
        _prepare_site(site, installation)
        reporter.report(site.name, "prepared")

    with ThreadPoolExecutor(max(1, len(sites))) as pool:
        list(pool.map(prepare, sites))
    wired = wire()
    absent = launch.find_stopped_services(sites)
    waiting = [
        site for site in sites if not ready_marker(site).exists() or any(site in where for where in absent.values())
    ]
    for site in waiting:
        ready_marker(site).unlink(missing_ok=True)
    if absent:
        launch.start_services(absent, installation.venv, sites[0].folder.parent / "zygotes.log")

    def finish(site: LabSite) -> None:
        launch.wait_for_site(site, installation.passwords.admin)
        ready_marker(site).touch()
        reporter.report(site.name, "ready")

    with ThreadPoolExecutor(max(1, len(sites))) as pool:
        list(pool.map(finish, waiting))
    return wired or bool(waiting)


def ready_marker(site: LabSite) -> Path:
    """Return the marker file that exists once all services of the site have responded."""
    return site.run / "ready"


def _prepare_site(site: LabSite, installation: _Installation) -> None:
    """Set up a site's namespace, directories, configuration and database; stop services whose settings changed."""
    network.connect_control_plane(site)
    for folder in (site.etc, site.state, site.log, site.run):
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    outdated = _write_configuration(site, installation)
    launch.stop_services(site, outdated)
    database.clone_template(installation.pristine, site)
    log = site.log / "mariadb.log"
    database.start_mariadb(site.data, site.socket, log, site.namespace)
    database.wait_for_mariadb(site.data, site.socket, log)
    set_site_identity(site, installation.passwords)


def _write_configuration(site: LabSite, installation: _Installation) -> list[OpenStackService]:
    """Write the configuration files that changed and return the services that must restart."""
    outdated = []
    for name, text in config.render_site_config(
        site, installation.venv, installation.passwords.service, installation.hosting
    ).items():
        path = site.etc / name
        if not path.exists() or path.read_text() != text:
            write_private(path, text)
            outdated += [service for service in SERVICES if name.startswith(service.name)]
    return outdated


def _clouds_yaml_hint(layout: LabLayout, file: Path) -> Text:
    if file == layout.clouds_yaml:
        return Text("", "")
    return Text(
        f"{layout.clouds_yaml} was not written by the lab and is unchanged; run: export OS_CLIENT_CONFIG_FILE={file}",
        f"{layout.clouds_yaml} 是您自己的文件，未作改动：请执行 export OS_CLIENT_CONFIG_FILE={file}",
    )


def resolve_boot_mode(layout: LabLayout, wanted: BootMode | None) -> BootMode:
    """Store and return the boot mode, which selects the Nova servers that really boot as containers.

    The mode is `wanted` if given, else the stored mode, else "services".
    """
    path = layout.root / "settings.json"
    stored = json.loads(path.read_text()) if path.exists() else {}
    boot: BootMode = wanted or stored.get("boot", "services")
    if boot != stored.get("boot"):
        write_private(path, json.dumps({**stored, "boot": boot}))
    return boot
