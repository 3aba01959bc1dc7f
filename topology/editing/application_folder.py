"""Reads a ready-made application, a folder with `application.yaml` and `files/`, and adapts it to a cloud."""

import hashlib
import os
import shlex
import shutil
from collections.abc import Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from functools import reduce
from operator import getitem
from pathlib import Path, PurePosixPath
from typing import Any

from govcloud.errors import InputInvalid, TopologyInvalid, WrongUsage
from govcloud.files import copy_owner, write_atomically
from govcloud.text import Text
from topology.derived.applications import SERVICE_KIND_BY_NEED_KEY
from topology.derived.program_files import ProgramFile, read_program_files
from topology.derived.service_kind import ANY_DATABASE, select_services, suggest_adding_service
from topology.diagnostics.rules import Path as KeyPath
from topology.editing.yaml_text import list_block_lines, replace_value, set_value
from topology.kind_names import SERVICE_KIND_NAMES
from topology.language.decoding import decode
from topology.language.positions import Places
from topology.language.schema_errors import parse_application
from topology.language.source import PROGRAMS_FOLDER, TopologyFile, printable_path, read_sources
from topology.language.suggestions import suggest_value
from topology.language.yaml_parser import parse_yaml
from topology.model import Cloud
from topology.model.applications import Application
from topology.model.releases import RELEASES, Suite

DESCRIPTION_FILE = "application.yaml"
EXAMPLES_FOLDER = Path(__file__).parents[2] / "examples"
_SECTION = ("departments", "*", "applications", "*")
OPTION_BY_KIND = {ANY_DATABASE: "--database", "object-store": "--store", "dns": "--dns"}


@dataclass(frozen=True)
class ApplicationFolder:
    """A ready-made application read from a folder with `application.yaml` and `files/`.

    `spec` has placeholders for the template and the tier, which depend on the cloud, and for omitted checksums.
    `delivered` locates the files that the description names but that are not in the folder under that name.
    """

    path: Path
    text: str
    places: Places
    spec: Application
    files: tuple[ProgramFile, ...]
    delivered: Mapping[str, Path] = field(default_factory=dict)

    @property
    def artifact_files(self) -> dict[KeyPath, str]:
        """The paths of the application's local artifacts and image archives within its folder, by key path."""
        if (program := self.spec.program) is None:
            return {}
        artifacts = {("program", "artifacts", index): one.file for index, one in enumerate(program.artifacts)}
        images = {("program", "containers", name, "image"): one.image.file for name, one in program.containers.items()}
        return {path: file for path, file in (*artifacts.items(), *images.items()) if file}


def read_application_folder(folder: Path) -> ApplicationFolder:
    """Read and check a ready-made application. A bare name that is not a folder refers to a shipped example.

    Raises InputInvalid, or TopologyInvalid for errors in the application's description.
    """
    if len(folder.parts) == 1 and not folder.exists() and (EXAMPLES_FOLDER / folder).is_dir():
        folder = EXAMPLES_FOLDER / folder
    path = folder / DESCRIPTION_FILE
    if not path.is_file():
        what = Text(f"there is no {DESCRIPTION_FILE} in this folder", f"该文件夹中没有 {DESCRIPTION_FILE}")
        names = ", ".join(sorted(one.parent.name for one in EXAMPLES_FOLDER.glob(f"*/{DESCRIPTION_FILE}")))
        fix = Text(
            f"pass a folder that has this file, or the name of an example: {names}",
            f"请指定此类文件夹，或示例的名称：{names}",
        )
        raise InputInvalid(what, code="application-folder-invalid", where=printable_path(folder), fix=fix)
    (source,) = read_sources(path)
    document = parse_yaml(source, _SECTION)
    if document.findings:
        raise TopologyInvalid(document.findings)
    places = Places(source.name, document.data, document.marks)
    for key in ("template", "tier", "dns"):
        if key in document.data:
            what = Text(
                f"`{key}` depends on the cloud, so it cannot be set here", f"`{key}` 取决于具体的云，不能在此设置"
            )
            fix = Text(f"remove it, and use --{key}", f"请删除该键，改用 --{key}")
            raise InputInvalid(what, code="application-folder-invalid", where=str(places.key((key,))), fix=fix)
    spec = parse_description(document.data, places)
    files = read_program_files(folder, spec.program) if spec.program else ()
    # Installing govcloud compiles the Python files of its examples, and the results are not part of a program.
    files = tuple(file for file in files if "/__pycache__/" not in file.path)
    return ApplicationFolder(folder, decode(source.name, source.content)[0], places, spec, files)


def parse_description(description: dict[str, Any], places: Places) -> Application:
    """Validate a description, with placeholders for the keys that `app add` fills in. Raises TopologyInvalid."""
    completed = deepcopy(description) | {"template": "template", "tier": "tier"}
    match completed:
        case {"program": {"artifacts": [*artifacts]}}:
            for artifact in artifacts:
                if isinstance(artifact, dict) and "file" in artifact:
                    artifact.setdefault("sha256", "0" * 64)
    match completed:
        case {"program": {"containers": {**containers}}}:
            for container in containers.values():
                if isinstance(container, dict) and isinstance(image := container.get("image"), dict):
                    image.setdefault("sha256", "0" * 64)
    return parse_application(completed, places)


def _locate_artifact(source: ApplicationFolder, key: KeyPath) -> Path:
    """Return the file of a local artifact. Raises InputInvalid, with the build command if the folder has one."""
    folder, name = source.path, source.artifact_files[key]
    artifact = source.delivered.get(name, folder / name)
    if artifact.is_file() and (name in source.delivered or artifact.resolve().is_relative_to(folder.resolve())):
        return artifact
    what = Text(f"the artifact {name} is not a file inside this folder", f"制品 {name} 不是该文件夹之内的文件")
    fix = Text("build or copy the file there, or give its `url` instead", "请将文件构建或复制到该处，或改为填写 `url`")
    if (folder / "pom.xml").is_file() and not artifact.exists():
        quoted = shlex.quote(printable_path(folder))
        command = f"mvn -f {quoted} package"
        if folder.parent == EXAMPLES_FOLDER:  # an installation may be read-only
            command, quoted = f"cp -r {quoted} . && mvn -f {folder.name} package", folder.name
        fix = Text(
            f"build it with `{command}`, then use `--from {quoted}`",
            f"请先用 `{command}` 构建，再使用 `--from {quoted}`",
        )
    where = str(source.places.value((*key, "file")))
    raise InputInvalid(what, code="application-folder-invalid", where=where, fix=fix)


def _compute_missing_checksums(source: ApplicationFolder) -> Iterator[tuple[KeyPath, str]]:
    """Yield the key path and value of each checksum that the description omits. Every local artifact must exist."""
    for key in source.artifact_files:
        with _locate_artifact(source, key).open("rb") as file:
            if "sha256" not in reduce(getitem, key, source.places.data):
                yield (*key, "sha256"), hashlib.file_digest(file, "sha256").hexdigest()


def choose_service(cloud: Cloud, kind: str, chosen: str | None, named: str | None = None) -> str:
    """Return the service of `kind` for a new application: `chosen`, else `named` if it exists, else the only one."""
    candidates, option = list(select_services(cloud, kind)), OPTION_BY_KIND.get(kind, "--from")
    if named in SERVICE_KIND_NAMES and named not in cloud.services:  # the application needs this engine
        kind, candidates = named, [name for name in candidates if cloud.services[name].kind == named]
    if chosen and chosen not in candidates:
        what = Text(f"there is no service {chosen} of kind {kind}", f"没有名为 {chosen} 的 {kind} 类型服务")
        raise WrongUsage(what, code="application-service-unknown", where=option, fix=suggest_value(chosen, candidates))
    if found := chosen or (named if named in candidates else None):
        return found
    if not candidates:
        what = Text(
            f"the application needs a service of kind {kind}, but there is none",
            f"应用需要 {kind} 类型的服务，但拓扑中没有",
        )
        fix = suggest_adding_service(kind)
        raise InputInvalid(what, code="application-service-unknown", where=cloud.name, fix=fix)
    if len(candidates) > 1:
        names = ", ".join(candidates)
        what = Text(f"there are several services of kind {kind}: {names}", f"有多个 {kind} 类型的服务：{names}")
        fix = Text(f"choose one with {option}", f"请用 {option} 指定其中一个")
        raise WrongUsage(what, code="application-service-ambiguous", where=cloud.name, fix=fix)
    return candidates[0]


def list_service_references(spec: Application) -> Iterator[tuple[KeyPath, str, str]]:
    """Yield (key path, required kind, service name) for each service named under an application's `needs`."""
    for key, need in spec.needs.items():
        for option, kind in SERVICE_KIND_BY_NEED_KEY.items():
            if name := getattr(need, option):
                yield ("needs", key, option), kind, name


def list_artifact_copies(source: ApplicationFolder, files_path: str) -> dict[str, str]:
    """Map each local artifact's path in the application's folder to its destination, relative to the topology.

    The copies are beside the program's files, because those mirror the host's root directory and have a size limit.
    """
    return {name: str(PurePosixPath(f"{files_path}.artifacts", name)) for name in source.artifact_files.values()}


def adapt_description(
    source: ApplicationFolder,
    cloud: Cloud,
    chosen: Mapping[str, str | None],
    files_path: str,
    settings: Mapping[KeyPath, object],
) -> tuple[dict[str, Any], list[str]]:
    """Return a ready-made application's entry, as data and YAML lines, with this cloud's services and file paths.

    `chosen` has the operator's choice of service by kind, and `settings` the other values that they gave, by key path.
    """
    changes = {
        path: choose_service(cloud, kind, chosen.get(kind), name)
        for path, kind, name in list_service_references(source.spec)
    }
    if source.spec.program and source.spec.program.files:
        changes["program", "files"] = files_path
    copies = list_artifact_copies(source, files_path)
    changes |= {(*key, "file"): copies[name] for key, name in source.artifact_files.items()}
    text = source.text
    for path, value in changes.items():
        text = replace_value(text, path, value)
    for keys, setting in (*_compute_missing_checksums(source), *settings.items()):
        text = set_value(text, keys, setting)
    adapted = parse_yaml(TopologyFile(source.path, source.places.file, text.encode()), _SECTION)
    return adapted.data, list_block_lines(text)


def list_renamed_packages(source: ApplicationFolder, suite: Suite) -> dict[KeyPath, str]:
    """Return the names that a shipped example's packages have in a release, by key path, where they differ."""
    program, renamed = source.spec.program, RELEASES[suite].renamed
    names = program.packages if program and source.path.parent == EXAMPLES_FOLDER else ()
    return {("program", "packages", index): renamed[name] for index, name in enumerate(names) if name in renamed}


def choose_files_path(folder: Path, owner: str, application: str) -> str:
    """Return `apps/NAME`, or `apps/OWNER-NAME` if another application already has that folder."""
    for name in (application, f"{owner}-{application}"):
        path = f"{PROGRAMS_FOLDER}/{name}"
        if not any(os.path.lexists(folder / taken) for taken in (path, f"{path}.artifacts")):
            return path
    what = Text(
        "the folder for the application's files already exists; nothing was changed", "应用的文件夹已存在；未做任何更改"
    )
    fix = Text("move the folder away, or choose another name", "请先移走该文件夹，或另取名称")
    raise InputInvalid(what, code="application-already-exists", where=printable_path(folder / path), fix=fix)


def copy_application_files(source: ApplicationFolder, folder: Path, files_path: str, created: list[Path]) -> None:
    """Copy a program's files and artifacts into new folders. Each is added to `created`, for cleanup on failure."""
    if source.spec.program and source.spec.program.files:
        _create_folder(folder / files_path, created)
        for file in source.files:
            target = folder / files_path / file.source_name
            target.parent.mkdir(parents=True, exist_ok=True)
            write_atomically(target, file.content, 0o755 if file.is_executable else 0o644)
    if source.artifact_files:
        _create_folder(folder / f"{files_path}.artifacts", created)
        for name, copy in list_artifact_copies(source, files_path).items():
            (folder / copy).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source.delivered.get(name, source.path / name), folder / copy)


def _create_folder(path: Path, created: list[Path]) -> None:
    if not path.parent.exists():
        path.parent.mkdir()
        copy_owner(path.parent.parent, path.parent)
    path.mkdir()
    created.append(path)
