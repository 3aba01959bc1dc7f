"""Keeps a copy of the last deployed topology in the state directory, from where it reaches the state backend."""

import json
import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from hashlib import sha256
from pathlib import Path

from govcloud.allowed_signers import LINE_FORM, find_bad_lines, locate_approvers_file
from govcloud.errors import GateRefused, InputInvalid
from govcloud.files import write_atomically
from govcloud.text import Text
from stacks.rollout.locking import lock_cloud
from stacks.rollout.workspace import Workspace
from stacks.store.folder import LOCAL_ONLY_NAMES, TEMPORARY_SUFFIXES
from topology.addressing.ledger import ledger_path
from topology.changes.defaults import DEFAULTS_VERSION, ChangedDefault, list_changed_defaults
from topology.derived.applications import list_applications
from topology.derived.containers import list_bundled_artifacts
from topology.derived.program_files import read_program_files
from topology.language.read_once import read_optional_file
from topology.language.source import LEDGER_SUFFIX, read_sources
from topology.load import read
from topology.model import Cloud

TOPOLOGY_FOLDER, MANIFEST_FILE = "topology", "topology.json"
FOLDER_TOPOLOGY = "."
_MAX_BINARY_BYTES = 1024 * 1024
"""The limit for images and artifacts. Image recipes fit; disk images do not."""
OMISSION_REASONS = {
    "too-large": Text("it is larger than 1 MiB", "超过 1 MiB"),
    "outside": Text("it links to a file outside the topology's folder", "它链接到拓扑目录之外"),
    "reserved-name": Text("the state backend reserves its name", "其名称为状态后端所保留"),
}


@dataclass(frozen=True)
class TopologyManifest:
    """Describes the copy of the deployed topology. File names are relative to the topology's folder.

    `source` is the topology's file name, FOLDER_TOPOLOGY, or "" if there is no copy. `omitted` maps the files that were
    not copied to a key of OMISSION_REASONS. `replaced` has the SHA-256 of each earlier version of a file, by which
    another machine tells an outdated file from one that its operator has edited. `defaults` is the major version
    whose defaults the deployment gave to omitted keys.
    """

    source: str = ""
    omitted: Mapping[str, str] = field(default_factory=dict)
    replaced: Mapping[str, list[str]] = field(default_factory=dict)
    defaults: int = 1

    @property
    def approvers(self) -> str:
        return "approvers" if self.source == FOLDER_TOPOLOGY else f"{Path(self.source).stem}.approvers"

    @property
    def ledger(self) -> str:
        return "addresses.yaml" if self.source == FOLDER_TOPOLOGY else Path(self.source).stem + LEDGER_SUFFIX

    def is_outdated(self, name: str, content: bytes) -> bool:
        """Return whether a file was once deployed with this content, and has since been changed or deleted."""
        return sha256(content).hexdigest() in self.replaced.get(name, ())


def read_deployed_files(state_folder: Path) -> dict[str, bytes]:
    folder = state_folder / TOPOLOGY_FOLDER
    return {
        str(path.relative_to(folder)): path.read_bytes()
        for path in sorted(folder.rglob("*"))
        if path.is_file() and not path.name.endswith(TEMPORARY_SUFFIXES)
    }


def read_manifest(state_folder: Path) -> TopologyManifest:
    """Return the manifest of the deployed topology. Raises InputInvalid if it is corrupt."""
    path, folder = state_folder / MANIFEST_FILE, state_folder / TOPOLOGY_FOLDER
    if not path.exists():  # older releases wrote none
        sources = (one.name.replace(".addresses", "") for one in folder.glob(f"*{LEDGER_SUFFIX}"))
        return TopologyManifest(FOLDER_TOPOLOGY if (folder / "addresses.yaml").exists() else next(sources, ""))
    try:
        stored = json.loads(path.read_bytes())
        return TopologyManifest(stored["source"], stored["omitted"], stored["replaced"], int(stored.get("defaults", 1)))
    except (ValueError, KeyError, TypeError) as error:
        raise InputInvalid(
            Text("the record of the deployed topology is corrupt", "已部署拓扑的记录已损坏"),
            code="topology-manifest-corrupt",
            where=str(path),
            fix=Text("delete the file and run govcloud deploy", "请删除该文件后执行 govcloud deploy"),
        ) from error


def find_changed_defaults(cloud: Cloud, state_folder: Path) -> list[ChangedDefault]:
    """Return the settings of a deployed cloud that change only because an earlier version deployed it."""
    manifest, deployed = read_manifest(state_folder), None
    if manifest.defaults >= DEFAULTS_VERSION:
        return []
    with suppress(InputInvalid):
        deployed = read(state_folder / TOPOLOGY_FOLDER / manifest.source).cloud
    # Without a readable copy, every omitted key may have been omitted then too.
    return list_changed_defaults(deployed or cloud, cloud)


def collect_topology_files(workspace: Workspace) -> tuple[dict[str, bytes], dict[str, str]]:
    """Return the content of the topology's files by name, and the reason for each file that cannot be shared."""
    source, folder = workspace.source, workspace.folder
    approvers = locate_approvers_file(source)
    files = {os.path.relpath(file.path, folder): file.content for file in read_sources(source)}
    companions = (ledger_path(source), approvers, approvers.with_name(f"{approvers.name}.sig"))
    files |= {path.name: data for path in companions if (data := read_optional_file(path)) is not None}
    images, artifacts = {image.file for image in workspace.cloud.images.values() if image.file}, set[str]()
    for application in list_applications(workspace.cloud):
        if program := application.spec.program:
            files |= {f"{program.files}/{one.source_name}": one.content for one in read_program_files(folder, program)}
            artifacts |= {artifact.file for artifact in list_bundled_artifacts(program) if artifact.file}
    omitted = {}
    for name in (name for name in images | artifacts if (folder / name).is_file()):
        # A department's link could lead to any file of the controller.
        if name in artifacts and not (folder / name).resolve().is_relative_to(folder.resolve()):
            omitted[name] = "outside"
        elif (folder / name).stat().st_size > _MAX_BINARY_BYTES:
            omitted[name] = "too-large"
        elif (data := read_optional_file(folder / name)) is not None:
            files[name] = data
    for name in files:
        if name.endswith(TEMPORARY_SUFFIXES) or LOCAL_ONLY_NAMES.intersection(Path(name).parts):
            omitted[name] = "reserved-name"
    return {os.path.normpath(name): data for name, data in files.items() if name not in omitted}, omitted


def save_deployed_topology(
    workspace: Workspace, note: Callable[[Text], None], defaults: int = DEFAULTS_VERSION
) -> None:
    """Copy the topology into the state directory, also without a state backend, which may be set later."""
    state_folder, source = workspace.home.folder, workspace.source
    before, previous = read_manifest(state_folder), read_deployed_files(state_folder)
    files, omitted = collect_topology_files(workspace)
    replaced = {name: set(digests) for name, digests in before.replaced.items()}
    manifest = TopologyManifest(FOLDER_TOPOLOGY if source.is_dir() else source.name)
    if manifest.ledger in previous:  # it may be the only copy left
        files.setdefault(manifest.ledger, previous[manifest.ledger])
    if manifest.approvers in files and before.is_outdated(manifest.approvers, files[manifest.approvers]):
        note(_EARLIER_APPROVERS_WARNING)
    elif before.approvers in previous and manifest.approvers not in files:
        note(_NO_APPROVERS_WARNING)
    for name, data in previous.items():
        replaced.setdefault(name, set()).add(sha256(data).hexdigest())
    for name, data in files.items():
        replaced.get(name, set()).discard(sha256(data).hexdigest())
    history = {name: sorted(old) for name, old in replaced.items() if old}
    manifest = TopologyManifest(manifest.source, omitted, history, defaults)
    # The manifest comes first, so that a crash cannot lose the digest of a replaced file.
    write_atomically(state_folder / MANIFEST_FILE, json.dumps(asdict(manifest), sort_keys=True))
    for name in previous.keys() - files.keys():
        (state_folder / TOPOLOGY_FOLDER / name).unlink()
    for name, data in files.items():
        if previous.get(name) != data:
            write_atomically(state_folder / TOPOLOGY_FOLDER / name, data)


def lock_and_save_topology(workspace: Workspace, note: Callable[[Text], None]) -> None:
    """Save the deployed topology outside a build. If the backend is unavailable, a later command uploads it."""
    with lock_cloud(workspace.home, "govcloud deploy", note, needed=False):
        save_deployed_topology(workspace, note)


def require_correct_approvers(workspace: Workspace, note: Callable[[Text], None]) -> None:
    """Raise GateRefused for an incorrect line of the approvers file that is about to be deployed.

    A file that is already deployed gets a note instead, because a repair must not wait for a newly signed list.
    """
    path, state_folder = locate_approvers_file(workspace.source), workspace.home.folder
    text, deployed = read_optional_file(path) or b"", state_folder / TOPOLOGY_FOLDER / path.name
    for number, why in find_bad_lines(text):
        error = GateRefused(why, code="approvers-line-invalid", where=f"{path}:{number}", fix=LINE_FORM)
        if not deployed.is_file() or deployed.read_bytes() != text:
            raise error
        note(Text(error.say("en"), error.say("zh")))


def choose_approvers_file(local: Path, state_folder: Path) -> Path:
    """Return the approvers file in force, which may not exist: `local`, unless it is missing or outdated.

    A machine that joined earlier, or has an old checkout, thus follows the last deployment. A list that was never
    deployed stays usable, because an expired list must be replaceable during a disaster.
    """
    manifest = read_manifest(state_folder)
    is_current = local.is_file() and not manifest.is_outdated(manifest.approvers, local.read_bytes())
    return local if is_current else state_folder / TOPOLOGY_FOLDER / manifest.approvers


_EARLIER_APPROVERS_WARNING = Text(
    "this deployment restores an earlier approvers list; check that it does not bring back a removed approver",
    "本次部署恢复了较早的批准人名单；请确认其中没有已被移除的批准人",
)
_NO_APPROVERS_WARNING = Text(
    "the approvers file is gone, so this deployment withdraws it: nobody can approve a failover to the DR site",
    "批准人文件已不存在，本次部署将其撤销：无人能批准切换到灾备中心",
)
