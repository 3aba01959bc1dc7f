"""Finds the files that belong to a topology and reads them within size limits."""

import hashlib
import os
import stat
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.language.read_once import read_once

MAX_FILE_BYTES = 8 * 1024 * 1024
MAX_TOTAL_BYTES = 64 * 1024 * 1024
MAX_FILES = 10_000
HEAD_BYTES = 65_536
SUFFIXES = (".yaml", ".yml")
# Files that may be next to a topology but are not part of it: openstacksdk credentials and the address ledger.
EXCLUDED_FILES = frozenset({"clouds.yaml", "clouds-public.yaml", "secure.yaml", "addresses.yaml"})
# Holds the image recipes and files that `images.*.file` refers to.
EXCLUDED_FOLDERS = frozenset({"images"})
PROGRAMS_FOLDER = "apps"
"""The subfolder of a topology for applications' files. Its YAML files are not loaded as part of the topology."""
LEDGER_SUFFIX = ".addresses.yaml"
_FIX = Text(
    "pass a topology file (*.yaml) or a folder of such files; `govcloud init` creates one",
    "请给出拓扑文件（*.yaml）或包含此类文件的文件夹；`govcloud init` 可新建一个",
)


@dataclass(frozen=True)
class TopologyFile:
    """The content of one topology file. `name` is its path as shown in messages."""

    path: Path
    name: str
    content: bytes


@read_once
def read_sources(path: Path) -> tuple[TopologyFile, ...]:
    """Return the files of the topology at `path`, sorted by name.

    Raises:
        InputInvalid: the path does not exist, is not a file or folder, cannot be read, or exceeds a size limit.
    """
    files = _list_files(path)
    found, total = [], 0
    for file in files:
        content = _read_file(file)
        total += len(content)
        if total > MAX_TOTAL_BYTES:
            raise _too_large_error(path, MAX_TOTAL_BYTES)
        found.append(TopologyFile(file, printable_path(file), content))
    return tuple(found)


def find_symlinked_folders(path: Path) -> list[Path]:
    """Return the symbolic links to folders inside a topology's folder. They are not followed."""
    if not path.is_dir():
        return []
    return [
        one
        for parent, folders, _ in _walk_folders(path)
        for one in (parent / name for name in folders)
        if one.is_symlink()
    ]


def hash_sources(files: Sequence[TopologyFile], root: Path) -> str:
    """Return the hexadecimal SHA-256 of a topology's file names (relative to `root`) and file contents."""
    total = hashlib.sha256()
    for file in files:
        name = os.path.relpath(file.path, root).encode("utf-8", "surrogateescape")
        for part in (name, file.content):
            total.update(len(part).to_bytes(8, "big"))
            total.update(part)
    return total.hexdigest()


def printable_path(path: Path) -> str:
    """Return a path as printable text, with undecodable bytes and control characters escaped."""
    text = str(path).encode("utf-8", "backslashreplace").decode("utf-8")
    return text if text.isprintable() else ascii(text)[1:-1]


def read_head(file: Path, size: int = HEAD_BYTES) -> bytes:
    """Return the first bytes of a file, or nothing if it cannot be read."""
    try:
        if not file.is_file():  # reading a named pipe would block
            return b""
        with file.open("rb") as stream:
            return stream.read(size)
    except OSError:
        return b""


def _list_files(path: Path) -> list[Path]:
    try:
        mode = path.stat().st_mode
    except (OSError, ValueError) as error:
        raise _unreadable_error(path, error) from error
    if stat.S_ISREG(mode):
        return [path]
    if not stat.S_ISDIR(mode):
        what = Text("the topology path is neither a file nor a folder", "拓扑路径既不是文件也不是文件夹")
        raise InputInvalid(what, code="topology-not-regular-file", where=printable_path(path), fix=_FIX)
    files = sorted(walk_topology_files(path))
    if not files:
        what = Text("there is no *.yaml file in this folder", "该文件夹中没有 *.yaml 文件")
        raise InputInvalid(what, code="topology-folder-empty", where=printable_path(path), fix=_FIX)
    if len(files) > MAX_FILES:
        what = Text(f"the folder has more than {MAX_FILES} files", f"文件多于 {MAX_FILES} 个")
        raise InputInvalid(what, code="topology-too-large", where=printable_path(path), fix=_FIX)
    return files


def walk_topology_files(folder: Path) -> Iterator[Path]:
    for parent, _, names in _walk_folders(folder):
        yield from (parent / name for name in names if is_topology_file(name))


def _walk_folders(folder: Path) -> Iterator[tuple[Path, list[str], list[str]]]:
    """Walk a topology folder like `os.walk`, skipping hidden folders, `images` and the top-level `apps`."""

    def stop(error: OSError) -> None:
        raise _unreadable_error(Path(error.filename or folder), error) from error

    for parent, folders, names in os.walk(folder, onerror=stop, followlinks=False):
        excluded = EXCLUDED_FOLDERS | {PROGRAMS_FOLDER} if Path(parent) == folder else EXCLUDED_FOLDERS
        folders[:] = sorted(name for name in folders if not name.startswith(".") and name not in excluded)
        yield Path(parent), folders, names


def is_topology_file(name: str) -> bool:
    # Windows and some editors write file extensions in upper case.
    small = name.lower()
    hidden = name.startswith(".")
    return small.endswith(SUFFIXES) and not hidden and small not in EXCLUDED_FILES and not small.endswith(LEDGER_SUFFIX)


def _read_file(file: Path) -> bytes:
    try:
        # Check the file type first: reading a named pipe or a device could block forever.
        if not file.is_file():
            file.stat()
            what = Text("the topology file is not a regular file", "拓扑文件不是普通文件")
            raise InputInvalid(what, code="topology-not-regular-file", where=printable_path(file), fix=_FIX)
        with file.open("rb") as stream:
            content = stream.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise _unreadable_error(file, error) from error
    if len(content) > MAX_FILE_BYTES:
        raise _too_large_error(file, MAX_FILE_BYTES)
    return content


def _too_large_error(path: Path, limit: int) -> InputInvalid:
    size = limit // (1024 * 1024)
    what = Text(f"the topology is larger than {size} MiB, the size limit", f"超过 {size} MiB，即拓扑文件的上限")
    return InputInvalid(what, code="topology-too-large", where=printable_path(path), fix=_FIX)


def _unreadable_error(path: Path, error: OSError | ValueError) -> InputInvalid:
    why = error.strerror if isinstance(error, OSError) and error.strerror else str(error)
    what = Text(f"the topology cannot be read: {why}", f"无法读取拓扑：{why}")
    return InputInvalid(what, code="topology-unreadable", where=printable_path(path), fix=_FIX)
