"""Decides what each volume of a compose file becomes: a replicated folder, scratch space, or program files."""

import posixpath
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.derived.program_files import (
    MAX_PROGRAM_BYTES,
    MAX_PROGRAM_FILES,
    TEMPLATE_SUFFIX,
    ProgramFile,
    read_files_folder,
)
from topology.diagnostics.findings import Place
from topology.editing.compose.document import Entry
from topology.editing.compose.engines import DATA_SERVERS
from topology.editing.compose.report import Origin, Question
from topology.editing.compose.services import Service
from topology.editing.compose.variables import require_inside
from topology.language.source import printable_path
from topology.model.applications import SCRATCH
from topology.review.program_lines import ProgramText, list_file_lines
from topology.review.secrets import list_lines_with_secrets

FOLDER, FILES = "folder", "files"
FILES_ROOT = "/opt/compose"
_HOST_INTERNALS = re.compile(r"/(?:$|(?:dev|proc|sys|run|var/run|etc|boot|usr|lib|var/lib/docker)(?:/|$))|.*\.sock$")
_TIME_ZONE_FILES = ("/etc/localtime", "/etc/timezone")
_KEY_STORES = (".p12", ".pfx", ".jks", ".keystore", ".keytab")


class Mount(NamedTuple):
    """A volume of a service. `source` is a volume's name, a path that starts with `.`, `/` or `~`, or empty."""

    origin: Origin
    source: str
    target: str
    is_read_only: bool = False
    is_temporary: bool = False


def list_mounts(service: Service) -> Iterator[Mount]:
    temporary = service.entry.get("tmpfs")
    for item in temporary.read_list() if temporary.is_list else filter(None, [temporary]):
        yield Mount(item, "", posixpath.normpath(item.read_text().partition(":")[0]), is_temporary=True)
    for item in service.entry.get("volumes").read_list():
        mount = _read_long_syntax(item) if item.is_mapping else _read_short_syntax(item)
        source = posixpath.normpath(mount.source) if mount.source else ""
        source = f"./{source}" if mount.source.startswith(".") and not source.startswith(".") else source
        if mount.target.startswith("/"):
            yield mount._replace(source=source, target=posixpath.normpath(mount.target))
        else:
            item.refuse_syntax()


def _read_short_syntax(item: Entry) -> Mount:
    match item.read_text().split(":"):
        case [target]:
            return Mount(item, "", target)
        case [source, target]:
            return Mount(item, source, target)
        case [source, target, options]:
            return Mount(item, source, target, "ro" in options.split(","))
    return Mount(item, "", "")


def _read_long_syntax(item: Entry) -> Mount:
    item.refuse_other_keys(("type", "source", "target", "read_only", "bind", "volume", "tmpfs", "consistency"))
    item.get("volume").refuse_other_keys(("nocopy", "labels"))
    kind, source, target, read_only = (item.get(key).read_text() for key in ("type", "source", "target", "read_only"))
    source = f"./{source}" if kind == "bind" and not source.startswith((".", "/", "~")) else source
    is_known = kind in {"", "volume", "bind", "tmpfs"}
    return Mount(item, source, target if is_known else "", read_only.lower() == "true", kind == "tmpfs")


def check_backend_mounts(service: Service) -> None:
    """Report the files of a server that a need replaces, because nothing reads them any more."""
    for mount in list_mounts(service):
        if "initdb" in mount.target:
            what = Text("the cloud's database does not run these scripts", "本云的数据库不会执行这些脚本")
            fix = Text(
                "remove this volume; after the import, run the SQL with the need's `sql_files` or with `app load`",
                "请删除该卷；导入后用该需求的 `sql_files` 执行其中的 SQL，或用 `app load` 载入",
            )
            mount.origin.refuse(what, fix)
        elif "/etc/" in mount.target and mount.source not in _TIME_ZONE_FILES:
            what = Text("this server configuration is not applied", "此服务器配置不会生效")
            mount.origin.warn(
                what, Text("compare it with the settings of the cloud's service", "请与本云相应服务的设置核对")
            )


class VolumeMapper:
    """Maps the volumes of all containers, and collects the configuration files among them in `files`.

    `add_folder` takes a volume's name and its origin, and returns the key of a new need.
    """

    def __init__(self, add_folder: Callable[[str, Origin], str], has_vendor_secret: Callable[[str], bool]) -> None:
        self._add_folder, self._has_vendor_secret = add_folder, has_vendor_secret
        self._sources: dict[tuple[str, str], str] = {}
        self.files: dict[str, ProgramFile] = {}

    def map_volumes(self, service: Service, declared: Sequence[str]) -> Iterator[tuple[Mount, str]]:
        """Yield each of a container's volumes with its source in the topology. `declared` are those of its image."""
        mounts = {path: Mount(service.entry.get("image"), "", path) for path in declared}
        mounts |= {mount.target: mount for mount in list_mounts(service)}
        for mount in mounts.values():
            if source := SCRATCH if mount.is_temporary else self._map_volume(service, mount):
                kept = f"program.files ({source})" if source.startswith("/") else f"needs.{source} ({FOLDER})"
                is_scratch = source.partition(":")[0] == SCRATCH
                mount.origin.record(f"volumes: {mount.source or mount.target}", source if is_scratch else kept)
                yield mount, source

    def _map_volume(self, service: Service, mount: Mount) -> str | None:
        name, origin = mount.source or mount.target, mount.origin
        if mount.source in _TIME_ZONE_FILES:
            what = Text("a container does not get the host's time zone", "容器不会使用主机的时区")
            origin.warn(what, Text("set the variable TZ if the application needs one", "若应用需要，请设置变量 TZ"))
            return None
        if _HOST_INTERNALS.match(mount.source):
            what = Text(f"a container cannot use the host's {name}", f"容器不能使用主机的 {name}")
            fix = Text(
                f"remove this volume, or leave the service out with --service {service.name}=skip",
                f"请删除该卷，或用 --service {service.name}=skip 略过该服务",
            )
            origin.refuse(what, fix)
            return None
        answer = _choose_treatment(service, mount)
        if answer == FILES:
            return self._copy_files(service.folder, mount)
        if answer == FOLDER:
            _check_folder_use(service, mount)
        if answer is None or (answer == SCRATCH and not mount.source):
            return answer
        # Compose gives each container its own anonymous volume.
        identity = (name, "" if mount.source else service.name)
        if identity not in self._sources:
            label = re.sub(r"[^a-z0-9]+", "_", PurePosixPath(name).name.lower()).strip("_")[:30] or "data"
            scratch = f"{SCRATCH}:{label}"
            scratch += str(len(self._sources)) if scratch in self._sources.values() else ""
            self._sources[identity] = self._add_folder(label, origin) if answer == FOLDER else scratch
        if mount.is_read_only:
            origin.warn(Text("this volume is mounted writable", "该卷将以可写方式挂载"))
        return self._sources[identity]

    def _copy_files(self, folder: Path, mount: Mount) -> str | None:
        if not (path := require_inside(folder, mount.source, mount.origin)):
            return None
        root = posixpath.normpath(f"{FILES_ROOT}/{path.resolve().relative_to(folder.resolve())}")
        try:
            files = read_files_folder(path) if path.is_dir() else (_read_single_file(path),)
        except InputInvalid as error:
            mount.origin.refuse(error.what, error.fix)
            return None
        for file in files:
            shown = path / file.source_name if path.is_dir() else path
            self._check_file(file, replace(mount.origin, place=Place(printable_path(shown))))
            self.files[root + file.path] = replace(file, path=root + file.path)
        if (
            len(self.files) > MAX_PROGRAM_FILES
            or sum(len(one.content) for one in self.files.values()) > MAX_PROGRAM_BYTES
        ):
            what = Text(
                f"the mounted files exceed {MAX_PROGRAM_FILES} files or 1 MiB",
                f"挂载的文件超过 {MAX_PROGRAM_FILES} 个或 1 MiB",
            )
            mount.origin.refuse(what, Text("ask the vendor to put them in the image", "请供应商将其放入镜像"))
        return root

    def _check_file(self, file: ProgramFile, origin: Origin) -> None:
        name = origin.place.file
        if file.is_template or name.endswith(TEMPLATE_SUFFIX):
            what = Text("govcloud would render this file as its own template", "govcloud 会将此文件当作自己的模板渲染")
            origin.refuse(what, Text("rename it, and mount it under its present name", "请将其改名，再以现有名称挂载"))
        text = ProgramText(tuple(list_file_lines(replace(file, path=name), (), name)))
        lines = {*list_lines_with_secrets(text), *(one for one in text.lines if self._has_vendor_secret(one.text))}
        what = Text(
            "this file has a secret, and would be stored with the topology", "此文件含有密钥，却将与拓扑一同存放"
        )
        fix = Text(
            "remove the secret; after the import, add .j2 to the copy's name and write {{ NEED }} in its place",
            "请删除该密钥；导入后为副本加上 .j2 后缀，并在原处写 {{ 需求名称 }}",
        )
        for place in [origin.place] if name.endswith(_KEY_STORES) else [line.place for line in lines]:
            replace(origin, place=place).refuse(what, fix)


def _read_single_file(path: Path) -> ProgramFile:
    """Read a file by the rules of a program's folder. The result has no path."""
    with tempfile.TemporaryDirectory() as folder:
        with path.open("rb") as stream:
            (copy := Path(folder, f"file{path.suffix}")).write_bytes(stream.read(MAX_PROGRAM_BYTES + 1))
        shutil.copymode(path, copy)
        return replace(read_files_folder(Path(folder))[0], path="")


def _choose_treatment(service: Service, mount: Mount) -> str | None:
    name, path = mount.source or mount.target, service.folder / mount.source
    is_local = mount.source.startswith(".") and "\0" not in name
    has_files = is_local and (path.is_file() or (path.is_dir() and any(path.iterdir())))
    is_answered = ("--volume", name) in mount.origin.report.answers
    if has_files and (path.is_file() or (mount.is_read_only and not is_answered)):
        if not mount.is_read_only:
            mount.origin.warn(Text("this file is mounted read-only", "该文件将以只读方式挂载"))
        return FILES
    if is_local and not path.exists() and path.suffix not in {"", ".d"} and not is_answered:
        what = Text(f"the file {name} is missing", f"缺少文件 {name}")
        fix = Text(
            f"ask the vendor for it; if it is a folder, add --volume {name}=folder",
            f"请向供应商索取；若它是文件夹，请加上 --volume {name}=folder",
        )
        mount.origin.refuse(what, fix)
        return None
    text = Text(
        f"Must the volume {name} be kept (folder), or may its files be lost (scratch)?",
        f"卷 {name} 须保留（folder），还是其文件可以丢失（scratch）？",
    )
    if has_files:
        text = Text(f"{text.en} Or is it read-only configuration (files)?", f"{text.zh}或者它是只读的配置（files）？")
    answer = mount.origin.ask(Question("--volume", name, text, (FOLDER, SCRATCH, FILES)[: 2 + has_files]))
    if has_files and answer in {FOLDER, SCRATCH}:
        fix = Text("use `govcloud app load` to copy them into a folder", "可用 `govcloud app load` 将其载入文件夹")
        mount.origin.warn(Text(f"the files in {name} are not copied", f"{name} 中的文件不会被复制"), fix)
    return answer


def _check_folder_use(service: Service, mount: Mount) -> None:
    """Refuse a database's or a search index's files on a replicated folder, which would corrupt them."""
    settings = service.environment.items()
    names = [service.product] if service.product in DATA_SERVERS else []
    names += (f"SQLite ({name})" for name, one in settings if "sqlite" in f"{one.value and name}{one.value}".lower())
    if names:
        what = Text(
            f"the files of {names[0]} cannot be on a replicated folder, which has no locks or writes in place",
            f"{names[0]} 的文件不能放在共享文件夹中，因为它不支持文件锁和原地写入",
        )
        fix = Text(
            "use one of the cloud's databases; answer scratch if the data can be rebuilt; or protect a whole server",
            "请改用本云的数据库；数据可以重建时请回答 scratch；或改为整机保护",
        )
        mount.origin.refuse(what, fix)
