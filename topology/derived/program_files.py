"""Reads the folder of files that a managed application installs on its hosts."""

import codecs
import os
import re
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from json import detect_encoding
from pathlib import Path, PurePosixPath

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.language.read_once import read_once
from topology.language.source import printable_path
from topology.model.applications import Program

MAX_PROGRAM_BYTES = 1024 * 1024
MAX_PROGRAM_FILES = 200
MAX_FOLDER_DEPTH = 16
TEMPLATE_SUFFIX = ".j2"
RESERVED_PATHS = (
    "*govcloud*", "/boot", "/dev", "/proc", "/run", "/sys", "/root/.ssh", "/home/*/.ssh", "/var/lock", "/var/run",
    "/etc/apt", "/etc/chrony", "/etc/cloud", "/etc/default/prometheus-node-exporter", "/etc/fstab", "/etc/group",
    "/etc/gshadow", "/etc/haproxy", "/etc/hostname", "/etc/hosts", "/etc/nftables.conf", "/etc/passwd",
    "/etc/resolv.conf", "/etc/shadow", "/etc/ssh", "/etc/sudoers*", "/usr/sbin/policy-rc.d", "/var/lib/apt",
    "/var/lib/dpkg", "/var/lib/haproxy", "/var/lib/prometheus/node-exporter",
    "*/systemd/system/chrony.service*", "*/systemd/system/haproxy.service*", "*/systemd/system/nftables.service*",
    "*/systemd/system/prometheus-node-exporter.service*", "*/systemd/system/ssh.service*",
)  # fmt: skip
"""Patterns of the paths that govcloud or the operating system maintains. Everything below them is reserved too."""
SYSTEM_DIRECTORIES = (
    "/etc/default", "/etc/ssl", "/etc/systemd", "/etc/systemd/system", "/lib/systemd", "/lib/systemd/system",
    "/usr/bin", "/usr/include", "/usr/lib", "/usr/lib/systemd", "/usr/lib/systemd/system", "/usr/lib64",
    "/usr/libexec", "/usr/local", "/usr/local/bin", "/usr/local/lib", "/usr/local/sbin", "/usr/local/share",
    "/usr/sbin", "/usr/share", "/var/cache", "/var/lib", "/var/lib/prometheus", "/var/lib/systemd", "/var/log",
    "/var/lib/application", "/var/spool", "/var/tmp",  # noqa: S108 - only compared
)  # fmt: skip
_FILE_NAME = re.compile(r"[\w.@+（）][\w.@+（）-]{0,99}")
_DESKTOP_FILE = re.compile(r"__MACOSX|\.DS_Store|\._.*|Thumbs\.db|desktop\.ini")
"""The host package leaves the same names out of archives, but cannot import this module."""
_TEXT_SUFFIXES = frozenset({
    "", ".bash", ".cfg", ".cnf", ".conf", ".env", ".ini", ".json", ".local", ".php", ".pl", ".properties", ".py", ".rb",
    ".service", ".sh", ".socket", ".sql", ".timer", ".toml", ".yaml", ".yml",
})  # fmt: skip
"""The suffixes of files that programs on the hosts interpret. Others, such as a CSV for download, keep every byte."""


@dataclass(frozen=True)
class ProgramFile:
    """A file to install on an application's hosts. `path` is absolute, and lacks the `.j2` suffix of a template."""

    path: str
    content: bytes
    is_template: bool
    is_executable: bool

    @property
    def source_name(self) -> str:
        """The file's path relative to the program's folder."""
        return self.path[1:] + (TEMPLATE_SUFFIX if self.is_template else "")


def is_reserved_path(path: str) -> bool:
    """Return whether an absolute path on a host is, or lies below, a path that an application must not write."""
    return any(fnmatchcase(path, pattern) or fnmatchcase(path, f"{pattern}/*") for pattern in RESERVED_PATHS)


def is_system_directory(path: str) -> bool:
    """Return whether a path is a system directory, which an application may add files to but not replace or hide."""
    return path in SYSTEM_DIRECTORIES or PurePosixPath(path).parent == PurePosixPath("/home")


def read_program_files(topology_folder: Path, program: Program) -> tuple[ProgramFile, ...]:
    """Return the files of a program, sorted by their path on the host.

    Raises:
        InputInvalid: the folder is missing or too large, or holds a link, a special file or a reserved path.
    """
    if program.files is None:
        return ()
    root = topology_folder
    # A link in the folder's own path could lead to any file of the controller, just like a link inside the folder.
    for part in PurePosixPath(program.files).parts:
        root /= part
        if root.is_symlink():
            raise _build_link_error(root)
    return read_files_folder(root)


@read_once
def read_files_folder(root: Path) -> tuple[ProgramFile, ...]:
    """Return the files in a folder that mirrors a host's root directory. Raises like `read_program_files`."""
    files: dict[str, ProgramFile] = {}
    remaining = MAX_PROGRAM_BYTES
    try:
        for source in _walk_files(root, 0):
            file = _read_file(root, source, remaining)
            remaining -= len(file.content)
            if remaining < 0 or len(files) == MAX_PROGRAM_FILES:
                raise _build_size_error(root)
            if file.path in files:
                what = Text(
                    f"a file and a template are both installed as {file.path}",
                    f"普通文件和模板都将安装为 {file.path}",
                )
                fix = Text("remove the file or the template", "请删除其中一个")
                raise InputInvalid(what, code="program-file-duplicate", where=printable_path(source), fix=fix)
            files[file.path] = file
    except OSError as error:
        what = Text(f"the program's files cannot be read: {error.strerror}", f"无法读取程序文件：{error.strerror}")
        fix = Text(
            "`program.files` must name a readable folder, relative to the topology",
            "`program.files` 须为可读的文件夹，路径相对于拓扑文件",
        )
        where = printable_path(Path(error.filename or root))
        raise InputInvalid(what, code="program-files-unreadable", where=where, fix=fix) from error
    return tuple(files[path] for path in sorted(files))


def _walk_files(folder: Path, depth: int) -> Iterator[Path]:
    for name in sorted(os.listdir(folder)):  # noqa: PTH208 - only the names are sorted and checked
        if _DESKTOP_FILE.fullmatch(name):
            continue
        path = folder / name
        mode = path.lstat().st_mode
        if not _FILE_NAME.fullmatch(name) or depth == MAX_FOLDER_DEPTH:
            what = Text("this path cannot be installed on a host", "该路径无法安装到主机上")
            fix = Text(
                f"use only letters, digits and _ . @ + - in names, and at most {MAX_FOLDER_DEPTH} levels",
                f"名称只能包含字母、数字和 _ . @ + -，且最多 {MAX_FOLDER_DEPTH} 层",
            )
            raise InputInvalid(what, code="program-file-path-invalid", where=printable_path(path), fix=fix)
        if stat.S_ISDIR(mode):
            yield from _walk_files(path, depth + 1)
        elif stat.S_ISREG(mode):
            yield path
        else:
            raise _build_link_error(path)


def _read_file(root: Path, source: Path, limit: int) -> ProgramFile:
    """Read one file, but at most one byte more than `limit`."""
    is_template = source.suffix == TEMPLATE_SUFFIX
    path = f"/{source.relative_to(root).as_posix()}"
    path = path.removesuffix(TEMPLATE_SUFFIX) if is_template else path
    if is_reserved_path(path) or path.endswith(("/.", "/..")):
        what = Text(f"{path} is maintained by govcloud or the operating system", f"{path} 由 govcloud 或操作系统维护")
        fix = Text("move the file to a path that only this application uses", "请将该文件移到应用自己的路径下")
        raise InputInvalid(what, code="program-file-path-reserved", where=printable_path(source), fix=fix)
    with source.open("rb") as stream:
        content = stream.read(limit + 1)
    if len(content) <= limit:
        content = _convert_windows_text(content, is_text=is_template or source.suffix in _TEXT_SUFFIXES)
    is_executable = bool(source.stat().st_mode & stat.S_IXUSR) or content.startswith(b"#!")
    return ProgramFile(path, content, is_template, is_executable)


def _convert_windows_text(content: bytes, *, is_text: bool) -> bytes:
    """Return a script or configuration file without a BOM and with Unix line ends, and any other file unchanged."""
    text = content.removeprefix(codecs.BOM_UTF8)
    if detect_encoding(content) == "utf-16":  # Only with a BOM, because a random key may start like UTF-16 text.
        try:
            text = content.decode("utf-16").encode()
        except UnicodeError:
            return content
    if b"\0" in text or not (text.startswith(b"#!") or (is_text and _is_readable(text))):
        return content
    return text.replace(b"\r\n", b"\n")


def _is_readable(content: bytes) -> bool:
    """Return whether bytes are UTF-8 or GBK text, unlike a random key in a file without a suffix."""
    texts = (content.decode(encoding, "replace") for encoding in ("utf-8", "gbk"))
    return any(not re.search(r"[\x00-\x08\x0e-\x1a\ufffd]", text) for text in texts)


def _build_link_error(path: Path) -> InputInvalid:
    what = Text(
        "a program's files cannot include symbolic links or special files", "程序文件中不能有符号链接或特殊文件"
    )
    fix = Text(
        "replace the entry with a regular file or folder, or create the link in the `install` hook",
        "请改为普通文件或文件夹，或在 `install` 钩子中创建该链接",
    )
    return InputInvalid(what, code="program-file-not-regular", where=printable_path(path), fix=fix)


def _build_size_error(root: Path) -> InputInvalid:
    what = Text(
        f"a program's folder may hold at most {MAX_PROGRAM_FILES} files and 1 MiB",
        f"程序文件夹最多容纳 {MAX_PROGRAM_FILES} 个文件、共 1 MiB",
    )
    fix = Text("list large files under `program.artifacts`", "请将大文件列入 `program.artifacts`")
    return InputInvalid(what, code="program-files-too-large", where=printable_path(root), fix=fix)
