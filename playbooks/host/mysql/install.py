"""Installs MySQL from the cloud's package repository, and prepares its data directory."""

from __future__ import annotations

import shutil
import tempfile
import zipfile
from collections.abc import Sequence
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from playbooks.host.download import DownloadFailed, download_artifact
from playbooks.host.files import flush_path, set_marker
from playbooks.host.mysql.records import LAST_VIEW
from playbooks.host.mysql.server import build_command, run_program
from playbooks.host.mysql.settings import (
    CONFIGURATION,
    DATA,
    HOME,
    PROGRAM,
    RUNTIME,
    Settings,
    ToolFailed,
    read_record,
    write_record,
)
from playbooks.host.paths import TLS
from playbooks.host.setup.unit_inputs import PlannedFiles, hash_inputs

STARTED_WITH, INITIALIZED_WITH = RUNTIME / "started-with.json", HOME / "initialized-with.json"


def install_program(settings: Settings) -> bool:
    """Unpack the declared packages beside the installed ones, and return whether they are new.

    A running server keeps its files, and takes the new ones at its next start.
    """
    target = _locate_program(settings.packages)
    if PROGRAM.resolve() == target:
        return False
    remove_unused_programs()
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    with tempfile.TemporaryDirectory(dir=target.parent) as folder:
        for checksum in settings.packages:
            download = Path(folder, checksum)
            try:
                download_artifact(checksum, "MySQL", settings.repositories, download, TLS / "ca.crt", lambda _: None)
            except DownloadFailed as error:
                raise ToolFailed("install", str(error)) from error
            unpack_package(download, target)
    # Debian 13 has renamed a library that the vendor's build needs. On 64-bit processors, nothing else has changed.
    for library in Path("/usr/lib").glob("*-linux-gnu/libaio.so.1t64"):
        with suppress(FileNotFoundError, FileExistsError):
            (target / "lib/private/libaio.so.1").symlink_to(library)
    version = run_program([str(target / "bin/mysqld"), "--version"], "install").decode()
    if " Ver 8.4." not in version:
        raise ToolFailed("install", f"the archive is not MySQL 8.4: {version.strip()}")
    run_program(["sync", "--file-system", str(target)], "install")
    (link := PROGRAM.with_suffix(".new")).unlink(missing_ok=True)
    link.symlink_to(target)
    link.replace(PROGRAM)
    flush_path(PROGRAM.parent)
    return True


def remove_unused_programs() -> None:
    """Delete the builds other than the installed one and the one that the server started with."""
    used = {PROGRAM.resolve(), Path(read_record(STARTED_WITH, "").rpartition(" ")[0])}
    for folder in PROGRAM.parent.glob("mysql-" + "[0-9a-f]" * 12):
        if folder.resolve() not in used:
            shutil.rmtree(folder, ignore_errors=True)


def unpack_package(file: Path, target: Path) -> None:
    """Unpack a conda package, which is a zip file around a tar archive, or the vendor's tar archive."""
    extract = ["tar", "--extract", "--no-same-owner", f"--directory={target}"]
    if not zipfile.is_zipfile(file):
        run_program([*extract, "--strip-components=1", f"--file={file}"], "install")
        return
    with zipfile.ZipFile(file) as package:
        content = package.read(next(name for name in package.namelist() if name.startswith("pkg-")))
    run_program([*extract, "--zstd", "--exclude=include/*", "--exclude=*.a"], "install", input=content)


def check_configuration(settings: Settings, path: Path) -> None:
    """Raise ToolFailed if the server would not start with a configuration file."""
    if (first := read_record(INITIALIZED_WITH, settings.lower_case_table_names)) != settings.lower_case_table_names:
        raise ToolFailed(
            "setting", f"lower_case_table_names must stay {first}, the value with which the data was created"
        )
    run_program([str(PROGRAM / "bin/mysqld"), f"--defaults-file={path}", "--validate-config"], "setting")


def prepare_start(settings: Settings) -> None:
    """Create an empty data directory if there is none, and record what the server starts with."""
    if not DATA.exists():
        initialize_directory(draft := DATA.with_suffix(".new"), settings)
        write_record(INITIALIZED_WITH, settings.lower_case_table_names)
        # The record on the root disk describes the lost data. If all members kept theirs, no group would ever start.
        set_marker(LAST_VIEW, exists=False)
        draft.rename(DATA)
        flush_path(DATA.parent)
    write_record(STARTED_WITH, _hash_start_inputs())


def initialize_directory(path: Path, settings: Settings) -> None:
    shutil.rmtree(path, ignore_errors=True)
    options = (f"--datadir={path}", f"--lower-case-table-names={settings.lower_case_table_names}", "--user=mysql")
    run_program(build_command("mysqld", "--initialize-insecure", f"--basedir={PROGRAM}", *options), "install")


def needs_restart() -> bool:
    """Return whether the program, its settings or its certificate have changed since the server started."""
    return bool(read_record(STARTED_WITH, "") != _hash_start_inputs())


def predict_actions(planned: PlannedFiles, packages: Sequence[str]) -> list[str]:
    """Return the restart that a real run would make, for Ansible's check mode."""
    if _locate_program(packages) == PROGRAM.resolve() and read_record(STARTED_WITH, "") == _hash_start_inputs(planned):
        return []
    return ["restart MySQL, after a switchover if this is the primary"]


def _locate_program(packages: Sequence[str]) -> Path:
    return PROGRAM.with_name(f"mysql-{sha256(' '.join(packages).encode()).hexdigest()[:12]}")


def _hash_start_inputs(planned: PlannedFiles | None = None) -> str:
    return f"{PROGRAM.resolve()} {hash_inputs([str(CONFIGURATION), str(TLS)], planned)}"
