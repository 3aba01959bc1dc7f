"""The trial of `preflight --try`: deploys one small server per site, logs in, grows its volume, and destroys it."""

import os
import shutil
import time
from collections.abc import Collection, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import yaml

from govcloud.errors import GovcloudError, Interrupted, OutsideFailed
from govcloud.home import get_state_directory
from govcloud.polling import wait_until
from govcloud.text import Text
from health.preflight.facts import ReaderTrial, TrialResult
from health.preflight.reader_trial import list_reader_sites, remove_reader_accounts, try_reader_writes
from health.preflight.requirements import trial_name
from inventories.runtime import remove_directory, write_private
from playbooks.controller.deployed_cloud import DeployedCloud, open_cloud
from playbooks.controller.login import HostAccessBackends, check_logins
from playbooks.host.setup.data_disk import DISKS, SERIAL_LENGTH
from stacks.names import zone_network
from stacks.rollout.deploy import plan_build
from stacks.rollout.destroy import destroy
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport
from stacks.rollout.progress import ProgressBoard
from stacks.rollout.report import RunReport
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.stop import graceful_stop
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace
from stacks.store.address import LOCAL_ONLY
from stacks.store.sync_record import SyncRecord
from topology.addressing import ledger
from topology.addressing.addresses import plan_addresses
from topology.addressing.slots import AddressLedger
from topology.load import load_cloud
from topology.model import Cloud, Department, FlavorSize
from topology.review.context import ReviewContext

SERVICE = "server"
FILE = "trial.yaml"
VOLUME_GB, GROWN_GB = 1, 2
DISK_TIMEOUT_S = 60.0
COMMAND_TIMEOUT_S = 20.0


@dataclass(frozen=True)
class TrialOutcome:
    """The result of `preflight --try` at one site: the SSH login to the test server, and the reader role test."""

    server: TrialResult | GovcloudError
    reader: ReaderTrial | GovcloudError


def build_trial_topology(
    cloud: Cloud, sites: Collection[str], deployed: Collection[str], volume_gb: int = 0
) -> dict[str, Any]:
    """Return a topology with one server at each of `sites`, using the cloud's own settings; performs no I/O.

    At the sites in `deployed`, the cloud's external networks already exist. The test server reuses them, because a
    physical network may allow only one external network.
    """
    name, (image, flavor) = trial_name(cloud.name), _choose_image_and_flavor(cloud)
    size = flavor.model_dump()
    return {
        "cloud": name,
        "management": str(cloud.management),
        "sites": {site: _build_trial_site(cloud, site, image, is_deployed=site in deployed) for site in cloud.sites},
        "zones": {zone: given.model_dump(mode="json", exclude_unset=True) for zone, given in cloud.zones.items()},
        "images": {image: cloud.images[image].model_dump(mode="json", exclude_unset=True)},
        "services": {
            SERVICE: {
                "kind": "repository",
                "department": name,
                "placement": dict.fromkeys(sites, 1),
                "image": image,
                "flavor": size,
                "volume_gb": volume_gb,
            }
        },
        "departments": {name: {"sites": list(sites), "quota": size | {"disk_gb": flavor.disk_gb + GROWN_GB}}},
    }


def _choose_image_and_flavor(cloud: Cloud) -> tuple[str, FlavorSize]:
    """Return the most commonly used image, and the smallest flavor that is used with it."""
    shapes = [(service.image, service.flavor) for service in cloud.services.values()]
    shapes += [(template.image, template.flavor) for template in cloud.templates.values()]
    images = [image for image, _ in shapes]
    image = max(images, key=images.count)
    flavors = (flavor for named, flavor in shapes if named == image)
    return image, min(flavors, key=lambda flavor: (flavor.ram_gb, flavor.vcpus, flavor.disk_gb))


def _build_trial_site(cloud: Cloud, name: str, image: str, *, is_deployed: bool) -> dict[str, Any]:
    site = cloud.sites[name]
    definition: dict[str, Any] = site.model_dump(mode="json", exclude_unset=True)
    definition["images"] = {image: site.images[image]} if image in site.images else {}
    if is_deployed:
        edges = [zone for zone, given in cloud.zones.items() if given.kind == "edge"]
        reused = {zone: {"network": zone_network(cloud.name, zone)} for zone in edges}
        definition["external"] = {
            **reused,
            **{zone: e for zone, e in definition.get("external", {}).items() if e.get("network")},
        }
    return definition


@dataclass(frozen=True)
class _AutoConfirmTerminal:
    """A terminal that hides the plan and confirms every prompt, because all trial resources are destroyed again."""

    terminal: Terminal

    def note(self, text: Text) -> None:
        self.terminal.note(text)

    def show(self, plan: PlanReport) -> None:
        """Do not print the deployment plan: the user asked for a test, not for the list of its temporary resources."""

    def confirm(self, _question: Text, _expect: str) -> bool:
        return True

    def watch(self, board: ProgressBoard) -> AbstractContextManager[None]:
        return self.terminal.watch(board)


def run_trial(
    workspace: Workspace, sites: tuple[str, ...], deployed: Collection[str], terminal: Terminal
) -> Mapping[str, TrialOutcome]:
    """Deploy a test server at each site, log in over SSH, test that the reader role cannot write, and clean up.

    At the sites where the cloud has data volumes, the server also gets a volume, which is then grown.
    Leftovers of an earlier trial are destroyed first. After Ctrl-C, cleans up and then raises Interrupted.
    """
    storing = {one.site for one in ReviewContext(workspace.cloud).server_sets if one.servers and one.volume_gb}
    results: dict[str, TrialOutcome] = {}
    for volume_gb in (VOLUME_GB, 0):
        if group := tuple(site for site in sites if (site in storing) == bool(volume_gb)):
            topology = build_trial_topology(workspace.cloud, group, deployed, volume_gb)
            results |= _try_topology(workspace, group, topology, terminal)
    return results


def _try_topology(
    workspace: Workspace, sites: tuple[str, ...], topology: dict[str, Any], terminal: Terminal
) -> Mapping[str, TrialOutcome]:
    quiet, cloud = _AutoConfirmTerminal(terminal), workspace.cloud
    source = workspace.home.root / "trials" / cloud.name / FILE
    if source.exists() and (cleanup_error := _destroy_trial(source, cloud.name, quiet)):
        return dict.fromkeys(sites, TrialOutcome(cleanup_error, cleanup_error))
    _write_trial_files(workspace, source, topology)
    results: Mapping[str, TrialOutcome] = {}
    cleanup_error = None
    try:
        results = _deploy_and_log_in(source, sites, quiet)
        entered = tuple(site for site, outcome in results.items() if isinstance(outcome.server, TrialResult))
        if entered and topology["services"][SERVICE]["volume_gb"]:
            topology["services"][SERVICE]["volume_gb"] = GROWN_GB
            _write_trial_files(workspace, source, topology)
            errors = _grow_volumes(source, entered, quiet)
            results = {site: replace(one, server=errors.get(site, one.server)) for site, one in results.items()}
    except Interrupted:
        raise
    except GovcloudError as error:
        results = dict.fromkeys(sites, TrialOutcome(error, error))
    finally:
        cleanup_error = _destroy_trial(source, cloud.name, quiet)
        if cleanup_error:
            terminal.note(Text(cleanup_error.say("en"), cleanup_error.say("zh")))
    return dict.fromkeys(sites, TrialOutcome(cleanup_error, cleanup_error)) if cleanup_error else results


def _write_trial_files(workspace: Workspace, source: Path, topology: dict[str, Any]) -> None:
    """Write the input files of the test deployment: its topology, its address allocations, and links to its images."""
    source.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    cloud, name = workspace.cloud, topology["cloud"]
    department = Department.model_validate(topology["departments"][name])
    more = cloud.model_copy(update={"departments": {**cloud.departments, name: department}})
    slots = plan_addresses(more, workspace.addresses.ledger).ledger
    ledger.write_ledger(ledger.ledger_path(source), AddressLedger(slots.sites, {name: slots.departments[name]}))
    for image, given in topology["images"].items():
        if path := cloud.images[image].path_in(workspace.folder):
            (source.parent / image).unlink(missing_ok=True)
            (source.parent / image).symlink_to(path.resolve())
            given["file"] = image
    SyncRecord(LOCAL_ONLY).save(get_state_directory(trial_name(cloud.name), os.environ).folder)
    write_private(source, yaml.safe_dump(topology, allow_unicode=True, sort_keys=False))


def _build_servers(trial: DeployedCloud, sites: tuple[str, ...], quiet: _AutoConfirmTerminal) -> RunReport:
    with plan_build(trial.build_workspace(sites), RunOptions(sites, yes=True), quiet) as build:
        if build.stacks:
            build.confirm()
            with quiet.watch(build.board):
                build.apply()
        built = build.report()
    if built.interrupted:
        raise Interrupted(Text("interrupted", "已中断"), code="trial-interrupted")
    return built


def _deploy_and_log_in(source: Path, sites: tuple[str, ...], quiet: _AutoConfirmTerminal) -> dict[str, TrialOutcome]:
    started, trial = time.monotonic(), open_cloud(source, quiet.note)
    built = _build_servers(trial, sites, quiet)
    results: dict[str, TrialOutcome] = {}
    for end in built.ended:
        if end.error:
            results.setdefault(end.plan.site, TrialOutcome(end.error, end.error))
    inventory = trial.inventory
    try:
        built_ones = inventory.deployed.servers
        hosts = {h.name: h.site for h in inventory.registry.hosts if h.name in built_ones and h.site not in results}
        with graceful_stop(quiet.note) as stop:
            login_errors = check_logins(
                inventory, hosts, {}, stop, HostAccessBackends(), refresh=False, note=quiet.note
            )
            success = TrialResult(time.monotonic() - started)
            for host, site in hosts.items():
                if not stop.is_set():
                    reader = try_reader_writes(inventory.cloud, site, source.parent)
                    results[site] = TrialOutcome(login_errors.get(host, success), reader)
            if stop.is_set():
                raise Interrupted(Text("interrupted", "已中断"), code="trial-interrupted")
    finally:
        remove_directory(inventory.folder)
    return results


def _grow_volumes(source: Path, sites: tuple[str, ...], quiet: _AutoConfirmTerminal) -> dict[str, GovcloudError]:
    """Deploy the trial's larger volumes, and return the error of each site whose server does not see the new size."""
    trial = open_cloud(source, quiet.note)
    errors = {end.plan.site: end.error for end in _build_servers(trial, sites, quiet).ended if end.error}
    inventory = trial.inventory
    try:
        with trial:
            for host in (host for host in inventory.registry.hosts if host.site in {*sites} - errors.keys()):
                try:
                    _await_grown_disk(trial, host.name, inventory.deployed.volumes[host.name])
                except GovcloudError as error:
                    errors[host.site] = error
    finally:
        remove_directory(inventory.folder)
    return errors


def _await_grown_disk(trial: DeployedCloud, host: str, volume: str) -> None:
    """Raise OutsideFailed unless the server sees its volume's new size. Cinder reports it before it tells Nova."""
    disk = f"*{volume[:SERIAL_LENGTH]}*"
    command = ("find", str(DISKS), "-name", disk, "-exec", "blockdev", "--getsize64", "{}", ";")

    def has_grown() -> bool:
        return any(int(size) >= GROWN_GB << 30 for size in trial.hosts.run(host, command, COMMAND_TIMEOUT_S).split())

    if not wait_until(has_grown, DISK_TIMEOUT_S, 1.0):
        raise OutsideFailed(
            Text(
                f"Cinder has grown the trial's volume to {GROWN_GB} GiB, but the server sees no disk of that size",
                f"Cinder 已将试建的云硬盘扩容到 {GROWN_GB} GiB，但服务器未看到该大小的磁盘",
            ),
            code="trial-volume-not-grown",
            where=host,
            fix=Text(
                "ask the site's team to check the `[nova]` section of cinder.conf, with which Cinder notifies Nova",
                "请该中心团队检查 cinder.conf 的 `[nova]` 配置段，Cinder 通过它通知 Nova",
            ),
        )


def _destroy_trial(source: Path, cloud: str, quiet: _AutoConfirmTerminal) -> GovcloudError | None:
    """Destroy the resources of the test deployment. Return an error if any remain; the next `--try` removes those."""
    state_dir = get_state_directory(trial_name(cloud), os.environ)
    reasons = []
    if list_reader_sites(source.parent):
        with graceful_stop(quiet.note):  # so that Ctrl-C does not end the cleanup here
            if error := remove_reader_accounts(load_cloud(source), source.parent):
                reasons.append(error.what)
    if known_stacks(state_dir):
        quiet.note(Text("removing the trial resources", "正在清除试建的资源"))
        destroyed = destroy(open_cloud(source, quiet.note).build_workspace(), RunOptions(yes=True), quiet)
        if known_stacks(state_dir):
            reasons.append(next((message.what for message in destroyed.messages), Text("unknown", "未知")))
    if reasons:
        return OutsideFailed(
            Text(f"the trial resources could not be removed: {reasons[0].en}", f"试建的资源未能清除：{reasons[0].zh}"),
            code="trial-cleanup-failed",
            where=cloud,
            fix=Text(
                "run preflight with `--try` again to remove the leftover trial resources",
                "请再次执行 preflight `--try` 以清除",
            ),
        )
    shutil.rmtree(state_dir.folder, ignore_errors=True)
    shutil.rmtree(source.parent, ignore_errors=True)
    return None
