"""Loads a local directory into a managed application's folder or bucket, through one of the application's hosts."""

from __future__ import annotations

import os
import stat
import tarfile
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import IO, Any

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text, make_printable
from operations.restore.files import list_application_data
from operations.restore.host_program import call_host_program
from operations.restore.progress import describe_progress
from operations.restore.service import RestoreService, build_choice_error
from playbooks.host.folder_protocol import MAX_FILE_BYTES
from topology.derived.applications import find_application

PROCESSED = Text("files processed:", "已处理文件：")


def load_files(service: RestoreService, need: str, source: Path) -> dict[str, Any]:
    """Return how many files were loaded, were there already, conflict or are unsupported. Raises GovcloudError."""
    hosts = _list_hosts(service, need)
    if not source.is_dir():
        what, fix = Text("this is not a directory", "这不是目录"), Text("name a directory", "请指定一个目录")
        raise InputInvalid(what, code="files-source-unreadable", where=str(source), fix=fix)
    for host in hosts:
        command = service.build_ssh_command(host, "/usr/local/sbin/govcloud-application", "load", need)
        answer = send_directory(command, source, host, service.note)
        if "result" in answer:
            return dict(answer["result"])
        detail = make_printable(answer["detail"])
        error = OutsideFailed(
            Text(f"the files were not all loaded: {detail}", f"文件未全部载入：{detail}"),
            code="files-load-failed",
            where=host,
            fix=Text("fix the cause and repeat; loaded files are skipped", "请排除原因后重试；已载入的文件将跳过"),
        )
        if answer["error"] != "unavailable" or host == hosts[-1]:
            break
        service.note(Text(error.say("en"), error.say("zh")))
    raise error


def send_directory(command: list[str], source: Path, host: str, note: Callable[[Text], None]) -> dict[str, Any]:
    """Stream a directory to a command as a tar archive, and return its answer. Raises InputInvalid."""

    def describe(counts: Mapping[str, int], seconds: float) -> Text:
        files = sum(counts[outcome] for outcome in ("loaded", "same", "conflicts", "unsupported"))
        return describe_progress(host, PROCESSED, f"{files:,} ({counts['bytes'] >> 20:,} MiB)", seconds)

    return call_host_program(command, describe, note, partial(_send_archive, source))


def _send_archive(source: Path, stream: IO[bytes]) -> None:
    try:
        _write_archive(source, stream)
    except BrokenPipeError:  # the host's program has ended, which is no fault of the source
        raise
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
        if (hosts := [host.name for host in service.inventory.registry.of_service(application.name)])
    }
    if service.name not in loadable:
        raise build_choice_error("APP", list(loadable))
    hosts, needs = loadable[service.name]
    if need not in needs:
        raise build_choice_error("NEED", needs)
    return hosts


def _write_archive(source: Path, stream: IO[bytes]) -> None:
    """Write every entry with its date. Hard links become separate files, and symbolic links are not followed."""

    def fail(error: OSError) -> None:
        raise error

    kinds = {stat.S_IFREG: tarfile.REGTYPE, stat.S_IFDIR: tarfile.DIRTYPE, stat.S_IFLNK: tarfile.SYMTYPE}
    with tarfile.open(fileobj=stream, mode="w|") as archive:
        for parent, directories, files in os.walk(source, onerror=fail):
            for path in (Path(parent, name) for name in (*directories, *files)):
                entry, status = tarfile.TarInfo(str(path.relative_to(source))), path.lstat()
                entry.type, entry.mtime = kinds.get(stat.S_IFMT(status.st_mode), tarfile.FIFOTYPE), status.st_mtime
                if status.st_size > MAX_FILE_BYTES:
                    entry.type = tarfile.FIFOTYPE  # the host reports it as unsupported, and needs no content for that
                if entry.isfile():
                    entry.size = status.st_size
                    with path.open("rb") as content:
                        archive.addfile(entry, content)
                else:
                    entry.linkname = str(path.readlink()) if entry.issym() else ""
                    archive.addfile(entry)
                archive.members.clear()  # type: ignore[attr-defined]  # it would keep every member in memory
