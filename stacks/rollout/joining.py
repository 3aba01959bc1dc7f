"""Sets up a new operator machine by downloading each cloud's state and last deployed topology from the backend."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.files import write_atomically
from govcloud.home import StateDirectory, get_state_root
from govcloud.text import Text
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.workspace import Workspace
from stacks.store.address import STORE_VARIABLE, open_state_backend
from stacks.store.cipher import KEYS_PREFIX
from stacks.store.folder import TEMPORARY_SUFFIXES
from stacks.store.lease import Note
from stacks.store.sharing import backend_url, pull_state
from topology.addressing.ledger import ledger_path
from topology.derived.applications import list_applications
from topology.derived.program_files import read_program_files
from topology.language.source import read_sources

TOPOLOGY_FOLDER = "topology"
_MAX_FILE_BYTES = 1024 * 1024
"""The maximum size in bytes of a shared topology file. Image recipes fit; disk images do not."""


@dataclass(frozen=True)
class JoinedCloud:
    """A cloud whose shared state was downloaded to this machine.

    `topology` is None if the backend has no topology for the cloud, which is uploaded only by a deploy.
    """

    cloud: str
    stacks: int
    topology: Path | None


@dataclass(frozen=True)
class JoinReport:
    """The result of `govcloud join`."""

    clouds: tuple[JoinedCloud, ...]
    exit_code: int = 0
    messages: tuple[()] = ()

    def document(self) -> dict[str, Any]:
        entries = [
            {"cloud": joined.cloud, "stacks": joined.stacks, "topology": joined.topology} for joined in self.clouds
        ]
        return {"ok": True, "exit_code": 0, "clouds": entries}


def share_topology(workspace: Workspace) -> None:
    """Copy the topology being deployed into the shared state directory. Does nothing without a state backend."""
    if not backend_url(workspace.home):
        return
    shared_folder = workspace.home.folder / TOPOLOGY_FOLDER
    current_files = dict(_topology_files(workspace))
    for path in shared_folder.rglob("*"):
        if path.is_file() and str(path.relative_to(shared_folder)) not in current_files:
            path.unlink()
    for name, data in current_files.items():
        write_atomically(shared_folder / name, data)


def _topology_files(workspace: Workspace) -> Iterator[tuple[str, bytes]]:
    """Yield the relative path and content of each file that belongs to the topology."""
    source, folder = workspace.source, workspace.folder
    approvers = source / "approvers" if source.is_dir() else source.with_suffix(".approvers")
    images = [image.path_in(folder) for image in workspace.cloud.images.values()]
    files = [file.path for file in read_sources(source)]
    signature = approvers.with_name(f"{approvers.name}.sig")
    for path in (*files, ledger_path(source), approvers, signature, *(image for image in images if image)):
        name = os.path.relpath(path, folder)
        if path.is_file() and path.stat().st_size <= _MAX_FILE_BYTES and not name.startswith(".."):
            yield name, path.read_bytes()
    for application in list_applications(workspace.cloud):
        if program := application.spec.program:
            for file in read_program_files(folder, program):
                yield f"{program.files}/{file.source_name}", file.content


def join_backend(address: str, folder: Path, environ: Mapping[str, str], note: Note) -> JoinReport:
    """Download the state of every cloud in a backend, and write each cloud's topology into `folder`.

    Raises:
        InputInvalid: the backend is empty, the passphrase is wrong, or a different file exists at a target path.
        GateRefused: this machine has no passphrase.
    """
    address = address or environ.get(STORE_VARIABLE, "")
    clouds = sorted(name.removeprefix(KEYS_PREFIX) for name in open_state_backend(address, environ).names(KEYS_PREFIX))
    if not clouds:
        raise InputInvalid(
            Text("the state backend holds no shared state yet", "该状态后端中尚无共享状态"),
            code="backend-empty",
            where=address,
            fix=Text(
                f"set {STORE_VARIABLE} on the machine that has the state, then run govcloud plan there",
                f"请在持有状态的机器上设置 {STORE_VARIABLE}，然后执行 govcloud plan",
            ),
        )
    return JoinReport(
        tuple(_join_cloud(StateDirectory(get_state_root(environ), cloud), address, folder, note) for cloud in clouds)
    )


def _join_cloud(state_dir: StateDirectory, address: str, folder: Path, note: Note) -> JoinedCloud:
    pull_state(state_dir, address, note)
    shared_folder = state_dir.folder / TOPOLOGY_FOLDER
    files = {
        path.relative_to(shared_folder): path.read_bytes()
        for path in sorted(shared_folder.rglob("*"))
        if path.is_file() and not path.name.endswith(TEMPORARY_SUFFIXES)
    }
    is_folder_topology = Path("addresses.yaml") in files
    target = folder / state_dir.cloud if is_folder_topology else folder
    for name, data in files.items():
        if (target / name).exists() and (target / name).read_bytes() != data:
            raise InputInvalid(
                Text(
                    "a file with different content already exists; it was not overwritten",
                    "已有不同内容的文件；未做改动",
                ),
                code="join-file-conflict",
                where=str(target / name),
                fix=Text("choose another folder with --output", "请用 --output 选择其他目录"),
            )
    for name, data in files.items():
        write_atomically(target / name, data)
    ledgers = [name for name in files if name.name.endswith(".addresses.yaml")]
    topology = target if is_folder_topology else target / ledgers[0].name.replace(".addresses", "") if ledgers else None
    return JoinedCloud(state_dir.cloud, len(known_stacks(state_dir)), topology)
