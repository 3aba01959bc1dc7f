"""Loads a local directory into a managed application's folder or bucket, through one of the application's hosts."""

import errno
import os
import stat
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from operations.restore.files import list_application_data
from operations.restore.progress import ProgressPrinter
from operations.restore.service import RestoreService, build_choice_error
from playbooks.controller.calls import CallFailed
from playbooks.host.applications.data_calls import NOT_STORED, LoadFiles
from playbooks.host.applications.file_import import ImportResult
from playbooks.host.folder_protocol import MAX_FILE_BYTES
from topology.derived.applications import find_application

PHASES = {"files": Text("files processed:", "已处理文件：")}
CHUNK_BYTES = 1 << 18


def load_files(service: RestoreService, need: str, source: Path) -> ImportResult:
    """Return how many files were loaded, were there already, conflict or are unsupported. Raises GovcloudError."""
    hosts = _list_hosts(service, need)
    if not source.is_dir():
        what, fix = Text("this is not a directory", "这不是目录"), Text("name a directory", "请指定一个目录")
        raise InputInvalid(what, code="files-source-unreadable", where=str(source), fix=fix)
    for host in hosts:
        try:
            show = ProgressPrinter(service.note, host, PHASES)
            return service.hosts.perform(host, LoadFiles(need), show, read_archive(source))
        except (CallFailed, NoAnswer) as failed:
            detail, is_final = failed.what.en, isinstance(failed, CallFailed) and failed.cause == NOT_STORED
        error = OutsideFailed(
            Text(f"the files were not all loaded: {detail}", f"文件未全部载入：{detail}"),
            code="files-load-failed",
            where=host,
            fix=Text("fix the cause and repeat; loaded files are skipped", "请排除原因后重试；已载入的文件将跳过"),
        )
        if is_final or host == hosts[-1]:
            break
        service.note(Text(error.say("en"), error.say("zh")))
    raise error


def read_archive(source: Path) -> Iterator[bytes]:
    """Yield a directory as a tar archive. Raises InputInvalid."""
    try:
        yield from _read_entries(source)
        yield bytes(2 * tarfile.BLOCKSIZE)
    except OSError as error:
        reason = error.strerror or str(error)
        raise InputInvalid(
            Text(f"a file cannot be read: {reason}", f"无法读取文件：{reason}"),
            code="files-source-unreadable",
            where=str(error.filename or source),
            fix=Text("fix the cause and repeat; loaded files are skipped", "请排除原因后重试；已载入的文件将跳过"),
        ) from error


def _list_hosts(service: RestoreService, need: str) -> list[str]:
    loadable = {
        name: (hosts, [account.need for account in data.accounts])
        for name, data in list_application_data(service.cloud).items()
        if (application := find_application(service.cloud, name)) and application.is_managed and data.accounts
        if (hosts := [host.name for host in service.deployed.registry.of_service(application.name)])
    }
    if service.name not in loadable:
        raise build_choice_error("APP", list(loadable))
    hosts, needs = loadable[service.name]
    if need not in needs:
        raise build_choice_error("NEED", needs)
    return hosts


def _read_entries(source: Path) -> Iterator[bytes]:
    """Yield every entry with its date. Hard links become separate files, and symbolic links are not followed."""

    def fail(error: OSError) -> None:
        raise error

    kinds = {stat.S_IFREG: tarfile.REGTYPE, stat.S_IFDIR: tarfile.DIRTYPE, stat.S_IFLNK: tarfile.SYMTYPE}
    for parent, directories, files in os.walk(source, onerror=fail):
        for path in (Path(parent, name) for name in (*directories, *files)):
            entry, status = tarfile.TarInfo(str(path.relative_to(source))), path.lstat()
            entry.type, entry.mtime = kinds.get(stat.S_IFMT(status.st_mode), tarfile.FIFOTYPE), status.st_mtime
            if status.st_size > MAX_FILE_BYTES:
                entry.type = tarfile.FIFOTYPE  # the host reports it as unsupported, and needs no content for that
            entry.size = status.st_size if entry.isfile() else 0
            entry.linkname = str(path.readlink()) if entry.issym() else ""
            yield entry.tobuf()
            if entry.isfile():
                with path.open("rb") as content:
                    yield from read_tar_content(content, entry.size)


def read_tar_content(content: IO[bytes], size: int) -> Iterator[bytes]:
    """Yield the blocks that follow an entry's header. tarfile can only write them to a file."""
    for start in range(0, size, CHUNK_BYTES):
        if len(chunk := content.read(wanted := min(CHUNK_BYTES, size - start))) < wanted:
            raise OSError(errno.EIO, "it became shorter while it was read", content.name)
        yield chunk
    yield bytes(-size % tarfile.BLOCKSIZE)
