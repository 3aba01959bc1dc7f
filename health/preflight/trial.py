"""The trial of `preflight --try`: deploys one small server per site, logs in over SSH, and destroys it again."""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Collection, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from govcloud.errors import GovcloudError, Interrupted, OutsideFailed
from govcloud.home import home_of
from govcloud.text import Text
from health.preflight.facts import Trial
from health.preflight.needs import trial_name
from inventories.opening import open_inventory
from inventories.runtime import sweep, write_private
from playbooks.controller.login import Ways, enter_all
from stacks.names import zone_network
from stacks.rollout.deploy import deploy
from stacks.rollout.destroy import destroy
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport
from stacks.rollout.progress import Board
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.stop import stoppable
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace
from stacks.store.address import LOCAL
from stacks.store.memory import Memory
from topology.addressing import ledger
from topology.addressing.addresses import plan
from topology.addressing.slots import Ledger
from topology.model import Cloud, Department, FlavorSize

SERVICE = "server"
FILE = "trial.yaml"


def trial_topology(cloud: Cloud, sites: Collection[str], standing: Collection[str]) -> dict[str, Any]:
    """Return a topology with one server at each of `sites`, using the cloud's own settings; performs no I/O.

    Sites whose foundation is already `deployed` reuse its external networks: a physical network may allow only one.
    """
    name, (image, flavor) = trial_name(cloud.name), _smallest(cloud)
    size = flavor.model_dump()
    return {
        "cloud": name,
        "management": str(cloud.management),
        "sites": {site: _site(cloud, site, image, stands=site in standing) for site in cloud.sites},
        "zones": {zone: given.model_dump(mode="json", exclude_unset=True) for zone, given in cloud.zones.items()},
        "images": {image: cloud.images[image].model_dump(mode="json", exclude_unset=True)},
        "services": {
            SERVICE: {
                "kind": "repository",
                "department": name,
                "placement": dict.fromkeys(sites, 1),
                "image": image,
                "flavor": size,
            }
        },
        "departments": {name: {"sites": list(sites), "quota": size}},
    }


def _smallest(cloud: Cloud) -> tuple[str, FlavorSize]:
    """Return the most commonly used image, and the smallest flavor that is used with it."""
    shapes = [(service.image, service.flavor) for service in cloud.services.values()]
    shapes += [(template.image, template.flavor) for template in cloud.templates.values()]
    images = [image for image, _ in shapes]
    image = max(images, key=images.count)
    flavors = (flavor for named, flavor in shapes if named == image)
    return image, min(flavors, key=lambda flavor: (flavor.ram_gb, flavor.vcpus, flavor.disk_gb))


def _site(cloud: Cloud, name: str, image: str, *, stands: bool) -> dict[str, Any]:
    site = cloud.sites[name]
    made: dict[str, Any] = site.model_dump(mode="json", exclude_unset=True)
    made["images"] = {image: site.images[image]} if image in site.images else {}
    if stands:
        edges = [zone for zone, given in cloud.zones.items() if given.kind == "edge"]
        lent = {zone: {"network": zone_network(cloud.name, zone)} for zone in edges}
        made["external"] = {**lent, **{zone: e for zone, e in made.get("external", {}).items() if e.get("network")}}
    return made


@dataclass(frozen=True)
class _Quiet:
    """A terminal that hides the plan and confirms every prompt, because all trial resources are destroyed again."""

    terminal: Terminal

    def note(self, text: Text) -> None:
        self.terminal.note(text)

    def show(self, plan: PlanReport) -> None:
        """Show nothing: the user asked for a trial, not for the list of its resources."""

    def confirm(self, _question: Text, _expect: str) -> bool:
        return True

    def watch(self, board: Board) -> AbstractContextManager[None]:
        return self.terminal.watch(board)


def try_out(
    workspace: Workspace, sites: tuple[str, ...], standing: Collection[str], terminal: Terminal
) -> Mapping[str, Trial | GovcloudError]:
    """Run the trial and return, for each site, the time until the SSH login succeeded or the error.

    Leftovers of an earlier trial are destroyed first. After Ctrl-C, cleans up and then raises Interrupted.
    """
    quiet, cloud = _Quiet(terminal), workspace.cloud
    source = workspace.home.root / "trials" / cloud.name / FILE
    if source.exists() and (left := _take_away(source, cloud.name, quiet)):
        return dict.fromkeys(sites, left)
    _write(workspace, source, trial_topology(cloud, sites, standing))
    found: Mapping[str, Trial | GovcloudError] = {}
    left = None
    try:
        found = _tried(source, sites, quiet)
    except Interrupted:
        raise
    except GovcloudError as error:
        found = dict.fromkeys(sites, error)
    finally:
        left = _take_away(source, cloud.name, quiet)
        if left:
            terminal.note(Text(left.say("en"), left.say("zh")))
    return dict.fromkeys(sites, left) if left else found


def _write(workspace: Workspace, source: Path, topology: dict[str, Any]) -> None:
    """Write the trial's topology, an address ledger with a free slot for its department, and links to its images."""
    source.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    cloud, name = workspace.cloud, topology["cloud"]
    one = Department.model_validate(topology["departments"][name])
    more = cloud.model_copy(update={"departments": {**cloud.departments, name: one}})
    seats = plan(more, workspace.addresses.ledger).ledger
    ledger.write(ledger.path_for(source), Ledger(seats.sites, {name: seats.departments[name]}))
    for image, given in topology["images"].items():
        if path := cloud.images[image].path_in(workspace.folder):
            (source.parent / image).unlink(missing_ok=True)
            (source.parent / image).symlink_to(path.resolve())
            given["file"] = image
    Memory(LOCAL).save(home_of(trial_name(cloud.name), os.environ).folder)
    write_private(source, yaml.safe_dump(topology, allow_unicode=True, sort_keys=False))


def _tried(source: Path, sites: tuple[str, ...], quiet: _Quiet) -> dict[str, Trial | GovcloudError]:
    began = time.monotonic()
    built = deploy(source, RunOptions(sites, yes=True), quiet)
    if built.interrupted:
        raise Interrupted(Text("interrupted", "已中断"), code="trial-interrupted")
    found: dict[str, Trial | GovcloudError] = {}
    for end in built.ended:
        if end.error:
            found.setdefault(end.plan.site, end.error)
    opened = open_inventory(source, os.environ, quiet.note)
    try:
        built_ones = opened.built.servers
        hosts = {h.name: h.site for h in opened.register.hosts if h.name in built_ones and h.site not in found}
        with stoppable(quiet.note) as stop:
            barred = enter_all(opened, hosts, {}, stop, Ways(), refresh=False, note=quiet.note)
            if stop.is_set():
                raise Interrupted(Text("interrupted", "已中断"), code="trial-interrupted")
    finally:
        sweep(opened.folder)
    entered = Trial(time.monotonic() - began)
    return {**found, **{site: barred.get(host, entered) for host, site in hosts.items()}}


def _take_away(source: Path, cloud: str, quiet: _Quiet) -> GovcloudError | None:
    """Destroy the trial's resources; return an error if some remain, which the next trial then removes."""
    home = home_of(trial_name(cloud), os.environ)
    if known_stacks(home):
        quiet.note(Text("removing the trial resources", "正在清除试建的资源"))
        gone = destroy(source, RunOptions(yes=True), quiet)
        if known_stacks(home):
            why = next((message.what for message in gone.messages), Text("unknown", "未知"))
            return OutsideFailed(
                Text(f"the trial resources could not be removed: {why.en}", f"试建的资源未能清除：{why.zh}"),
                code="trial-cleanup-failed",
                where=cloud,
                fix=Text("run preflight with `--try` again to remove them", "请再次执行 preflight `--try` 以清除"),
            )
    shutil.rmtree(home.folder, ignore_errors=True)
    shutil.rmtree(source.parent, ignore_errors=True)
    return None
