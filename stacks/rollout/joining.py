"""Sets up a new operator machine by downloading each cloud's state and last deployed topology from the backend."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from govcloud.errors import GovcloudError, InputInvalid
from govcloud.files import write_atomically
from govcloud.home import StateDirectory, get_state_root
from govcloud.text import Text
from stacks.rollout.deployed_topology import (
    FOLDER_TOPOLOGY,
    MANIFEST_FILE,
    OMISSION_REASONS,
    TOPOLOGY_FOLDER,
    TopologyManifest,
    read_deployed_files,
    read_manifest,
)
from stacks.rollout.stack_index import known_stacks
from stacks.store.address import LOCAL_ONLY, STORE_VARIABLE, open_state_backend
from stacks.store.cipher import KEYS_PREFIX
from stacks.store.lease import Note
from stacks.store.replica_check import compare_replicas
from stacks.store.sharing import backend_url, pull_state
from stacks.store.sync_record import read_sync_record
from stacks.store.working_copy import summarize_paths

_RECOVERY_FILES = frozenset({TOPOLOGY_FOLDER, MANIFEST_FILE, "approvers", "approvers.sig", "salt", "secrets.json"})
_BACKEND_BYPASSED_WARNING = Text(
    f"the DR copy of the state is stale, because {STORE_VARIABLE}={LOCAL_ONLY} kept this deployment from the state"
    " backend. When the backend is back, unset the variable and run govcloud state sync",
    f"用于灾备的状态副本已过时：{STORE_VARIABLE}={LOCAL_ONLY} 使本次部署未写入状态后端。"
    "待状态后端恢复后，请取消该变量并执行 govcloud state sync",
)
_DEPLOY_AND_JOIN = Text(
    "run govcloud deploy on the machine that has it, then join again",
    "请在持有它的机器上执行 govcloud deploy，然后重新执行 join",
)


@dataclass(frozen=True)
class JoinedCloud:
    """A cloud whose shared state was downloaded to this machine.

    `topology` is None if the backend has no topology for the cloud. `missing` describes each file that did not arrive.
    """

    cloud: str
    stacks: int
    topology: Path | None
    missing: tuple[GovcloudError, ...] = ()


@dataclass(frozen=True)
class JoinReport:
    """The result of `govcloud join`."""

    clouds: tuple[JoinedCloud, ...]
    exit_code: int = 0

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return tuple(error for joined in self.clouds for error in joined.missing)

    def document(self) -> dict[str, Any]:
        entries = [
            {"cloud": joined.cloud, "stacks": joined.stacks, "topology": joined.topology} for joined in self.clouds
        ]
        missing = [{"cloud": one.cloud, **error.document("en")} for one in self.clouds for error in one.missing]
        return {"ok": True, "exit_code": 0, "clouds": entries, "missing": missing}


def is_needed_for_recovery(path: str) -> bool:
    """Return whether a file of the state directory belongs to the topology, the secrets or the stacks' state."""
    return path.partition("/")[0] in {*_RECOVERY_FILES, "states", "records"}


def warn_of_stale_replicas(state_dir: StateDirectory, note: Note) -> None:
    """Warn about each replica of the state backend from which `join` would not get what this machine has deployed."""
    if not backend_url(state_dir) and read_sync_record(state_dir.folder).store not in {"", LOCAL_ONLY}:
        note(_BACKEND_BYPASSED_WARNING)
    for address, found in compare_replicas(state_dir, is_needed_for_recovery).items():
        if found:
            reason = found.what if isinstance(found, GovcloudError) else describe_stale_files(found)
            note(
                Text(
                    f"the DR copy of the state at {address} is stale or unverified ({reason.en}); a recovery from it"
                    " may use an older topology, secrets and approvers. When it is back, run govcloud state sync",
                    f"{address} 上用于灾备的状态副本已过时或无法核实（{reason.zh}）；据其恢复可能用到旧的拓扑、"
                    "密钥和批准人名单。待其恢复后请执行 govcloud state sync",
                )
            )


def describe_stale_files(paths: list[str]) -> Text:
    return Text(f"it lacks the current {summarize_paths(paths)}", f"缺少最新的 {summarize_paths(paths)}")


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
    manifest, files = read_manifest(state_dir.folder), read_deployed_files(state_dir.folder)
    target = folder / state_dir.cloud if manifest.source == FOLDER_TOPOLOGY else folder
    existing = {name: (target / name).read_bytes() for name in {*files, *manifest.replaced} if (target / name).exists()}
    outdated = {name for name, data in existing.items() if manifest.is_outdated(name, data)}
    for name, data in files.items():
        if existing.get(name, data) != data and name not in outdated:
            raise InputInvalid(
                Text(
                    "a file with different content already exists; it was not overwritten",
                    "已有不同内容的文件；未做改动",
                ),
                code="join-file-conflict",
                where=str(target / name),
                fix=Text("choose another folder with --output", "请用 --output 选择其他目录"),
            )
    for name in outdated - files.keys():
        (target / name).unlink()
    for name, data in files.items():
        write_atomically(target / name, data)
    topology = target / manifest.source if manifest.source in {FOLDER_TOPOLOGY, *files} else None
    missing = tuple(_list_missing(state_dir, manifest, files, target)) if topology else (_no_topology_error(state_dir),)
    return JoinedCloud(state_dir.cloud, len(known_stacks(state_dir)), topology, missing)


def _no_topology_error(state_dir: StateDirectory) -> GovcloudError:
    what = Text("the state backend has no topology, so recover cannot start", "状态后端中没有拓扑，recover 无法启动")
    return InputInvalid(what, code="join-topology-missing", where=state_dir.cloud, fix=_DEPLOY_AND_JOIN)


def _list_missing(
    state_dir: StateDirectory, manifest: TopologyManifest, files: Mapping[str, bytes], target: Path
) -> Iterator[GovcloudError]:
    absent = {}
    if manifest.ledger not in files:
        absent[manifest.ledger] = Text("the address ledger", "地址台账")
    if manifest.approvers not in files and not (state_dir.folder / "approvers").exists():
        absent[manifest.approvers] = Text("the approvers file, which a DR failover needs", "灾备切换所需的批准人文件")
    if not (state_dir.folder / "secrets.json").exists():
        absent[str(state_dir.folder / "secrets.json")] = Text("the hosts' secrets", "主机密钥")
    for name, subject in absent.items():
        what = Text(f"the state backend lacks {subject.en}", f"状态后端缺少{subject.zh}")
        yield InputInvalid(what, code="join-file-missing", where=str(target / name), fix=_DEPLOY_AND_JOIN)
    for name, key in manifest.omitted.items():
        if not (target / name).exists():
            why = OMISSION_REASONS[key]
            yield InputInvalid(
                Text(f"this file is not in the state backend, because {why.en}", f"该文件不在状态后端中：{why.zh}"),
                code="join-file-omitted",
                where=str(target / name),
                fix=Text("copy it here before you run plan or deploy", "执行 plan 或 deploy 之前请将其复制到此处"),
            )
