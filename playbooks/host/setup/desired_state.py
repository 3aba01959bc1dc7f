"""Brings a host's packages, directories, files and systemd units to the desired state, and runs change handlers."""

from __future__ import annotations

import hashlib
import json
import os
import platform
import shlex
import shutil
import subprocess
import sys
import zlib
from base64 import b64decode
from collections.abc import Collection
from pathlib import Path
from typing import Any

from playbooks.host.files import read_json, replace_file, set_marker
from playbooks.host.packages import (
    FINISH_INTERRUPTED,
    FLUSH,
    INSTALL,
    INSTALL_ENVIRONMENT,
    REPAIR_STEPS,
    list_missing_packages,
)
from playbooks.host.paths import PROGRAM_FOLDER, RUNS_WITH
from playbooks.host.setup.file_diff import build_content_diff
from playbooks.host.setup.install import has_text, install_host_package
from playbooks.host.setup.unit_inputs import describe_writes, hash_inputs, record_write, select_inputs

# An emulated or overloaded host can need minutes for a command that normally takes a second.
COMMAND_TIMEOUT_S = 600
INSTALL_SECONDS = 900
# Handlers are recorded here until they have run, so the next run completes them if this one is killed.
PENDING = Path("/var/lib/govcloud/pending.json")
PROGRAM_SINCE_1_1 = "log_upkeep.py"
"""Every host package since 1.1 has this program, and no earlier one. A package's own version is only a digest."""
UNITS = Path("/etc/systemd/system")
RELOAD = ["systemctl", "daemon-reload"]


def install_packages(packages: list[str], *, dry: bool) -> list[str]:
    """Install the missing packages and return their names.

    If the installation fails, finish any interrupted dpkg run, update the package lists and try once more.
    """
    missing = list_missing_packages(packages)
    if missing and not dry:
        if run_command([*INSTALL, *missing]).returncode:
            for argv in (*REPAIR_STEPS, (*INSTALL, *missing)):
                run_checked(list(argv))
        flush_system()
    return missing


def ensure_directories(folders: list[dict[str, Any]], *, dry: bool) -> list[str]:
    """Create or correct directories and return those that changed; each is {path, owner?, group?, mode?, whole?}.

    `whole` applies the owner recursively, because a user's UID on a new image may differ from that on the data volume.
    """
    changed = []
    for folder in ({"mode": "0755"} | folder for folder in folders):
        path = Path(folder["path"])
        if path.is_dir() and current_permissions(path) == desired_permissions(folder):
            continue
        changed.append(folder["path"])
        if not dry:
            path.mkdir(parents=True, exist_ok=True)
            if folder.get("whole") and current_permissions(path)[:2] != desired_permissions(folder)[:2]:
                for inside in path.rglob("*"):
                    if not inside.is_symlink():
                        shutil.chown(inside, *desired_permissions(folder)[:2])
            set_permissions(path, folder)
    return changed


def ensure_files(files: list[dict[str, Any]], *, dry: bool) -> list[str]:
    """Write files and return the changed paths; each is {path, content, owner?, group?, mode?, once?, check?, ...}.

    `once` leaves an existing file alone. `check` is a command that validates the new file, whose path replaces %s. The
    optional handlers `run` (a command) and `restart` (a unit) are triggered when the file is created or changed.
    """
    pending = read_pending()
    if not dry:
        pending = run_handlers(pending, "run")
    changed = []
    for file in filter(needs_update, files):
        changed.append(file["path"])
        if dry:
            continue
        todo = handlers_for(file)
        # Run earlier files' commands first, as this file may depend on them, unless it triggers the same ones.
        if any(kind == "run" and [kind, what] not in todo for kind, what in pending):
            pending = run_handlers(pending, "run")
        if added := [act for act in todo if act not in pending]:
            pending += added
            save_pending(pending)
        write_file(file)
    if not dry:
        run_handlers(run_handlers(pending, "run"), "restart")
    return changed


def handlers_for(file: dict[str, Any]) -> list[Any]:
    """Return the handlers that a new or changed file triggers."""
    runs = [file["run"]] if "run" in file else []
    if UNITS in Path(file["path"]).parents:
        runs.append(RELOAD)
    return [["run", argv] for argv in runs] + ([["restart", file["restart"]]] if "restart" in file else [])


def needs_update(file: dict[str, Any]) -> bool:
    path = Path(file["path"])
    if not path.is_file():
        return True
    return not file.get("once") and (
        path.read_bytes() != file["content"].encode() or current_permissions(path) != desired_permissions(file)
    )


def current_permissions(path: Path) -> tuple[str | None, str | None, int]:
    """Return the path's owner name, group name and mode; a name is None if that user or group no longer exists."""
    names: list[str | None] = []
    for ask in (path.owner, path.group):
        try:
            names.append(ask())
        except KeyError:
            names.append(None)
    return names[0], names[1], path.stat().st_mode & 0o7777


def desired_permissions(spec: dict[str, Any]) -> tuple[str, str, int]:
    return spec.get("owner", "root"), spec.get("group", "root"), int(spec.get("mode", "0644"), 8)


def set_permissions(path: Path, spec: dict[str, Any]) -> None:
    owner, group, mode = desired_permissions(spec)
    shutil.chown(path, owner, group)
    path.chmod(mode)


def write_file(file: dict[str, Any]) -> None:
    path = Path(file["path"])

    def prepare_draft(draft: Path) -> None:
        if "check" in file:
            run_checked([word.replace("%s", str(draft)) for word in file["check"]], path)
        set_permissions(draft, file)
        record_write(path)

    replace_file(path, file["content"], desired_permissions(file)[2], prepare=prepare_draft)


def remove_extra_files(exact: list[str], files: list[dict[str, Any]], *, dry: bool) -> list[str]:
    """Delete all files in the `exact` directories that are not among `files`, and return their paths."""
    kept = {file["path"] for file in files}
    extra = [path for folder in exact for path in Path(folder).rglob("*") if path.is_file() and str(path) not in kept]
    if not dry:
        for path in extra:
            set_marker(path, exists=False)
    return [str(path) for path in extra]


def run_handlers(pending: list[Any], kind: str) -> list[Any]:
    """Run the pending change handlers of one kind (`run` or `restart`) and return the handlers that remain."""
    mine, rest = [act for act in pending if act[0] == kind], [act for act in pending if act[0] != kind]
    if not mine:
        return pending
    for _, what in mine:
        run_checked(what if kind == "run" else ["systemctl", "restart", what])
    flush_system()
    save_pending(rest)
    return rest


def ensure_units(units: dict[str, list[str]], planned: Collection[str] = (), *, dry: bool) -> list[str]:
    """Enable and start each unit, restart it if its input files changed, and return the actions taken.

    The digest of the inputs is recorded only afterwards, so an interrupted restart is repeated by the next run.
    `planned` names the files that a dry run would have changed.
    """
    done = []
    for unit, inputs in units.items():
        record, found = RUNS_WITH / unit, hash_inputs(inputs) + describe_writes(inputs)
        inputs_changed = bool(inputs) and not (record.exists() and record.read_bytes() == found.encode())
        todo = ["enable"] if query_systemctl("is-enabled", unit) not in {"enabled", "static"} else []
        if query_systemctl("is-active", unit) != "active":
            todo.append("start")
        elif inputs_changed or select_inputs(planned, inputs):
            todo.append("restart")
        done += [f"{verb} {unit}" for verb in todo]
        if dry:
            continue
        if todo and query_systemctl("show", "--property=NeedDaemonReload", unit).endswith("=yes"):
            run_checked(RELOAD)
        for verb in todo:
            # Without --no-reload, `enable` would reload all units.
            run_checked(["systemctl", *(["--no-reload"] if verb == "enable" else []), verb, unit])
        if "enable" in todo:
            flush_system()
        if inputs_changed:
            replace_file(record, found)
    return done


def retire_units(units: list[str], *, dry: bool) -> list[str]:
    """Stop and disable the systemd `units` that an earlier run of this script started; return the actions taken."""
    served = [unit for unit in units if (RUNS_WITH / unit).exists()]
    for unit in () if dry else served:
        run_checked(["systemctl", "disable", "--now", unit])
        (RUNS_WITH / unit).unlink()
        flush_system()
    return [f"disable {unit}" for unit in served]


def flush_system() -> None:
    """Flush what other programs wrote. No later run would notice that a power cut has emptied their files."""
    run_checked(list(FLUSH))


def query_systemctl(*args: str) -> str:
    return run_command(["systemctl", *args]).stdout.strip()


def read_pending() -> list[Any]:
    return list(read_json(PENDING, []))


def save_pending(pending: list[Any]) -> None:
    replace_file(PENDING, json.dumps(pending))


def run_checked(argv: list[str], path: Path | None = None) -> None:
    process = run_command(argv)
    if process.returncode:
        output = (process.stderr or process.stdout).strip()
        sys.exit(f"{path or ' '.join(argv)}: {output} (exit code {process.returncode})")


def run_command(argv: list[str]) -> subprocess.CompletedProcess[str]:
    environ, seconds = {**os.environ, "LC_ALL": "C.UTF-8"}, COMMAND_TIMEOUT_S
    if argv[0] in {INSTALL[0], FINISH_INTERRUPTED[0]}:
        environ, seconds = environ | INSTALL_ENVIRONMENT, INSTALL_SECONDS
    return subprocess.run(argv, capture_output=True, text=True, timeout=seconds, check=False, env=environ)


def require_upgradable() -> None:
    """Exit if govcloud's programs on this host are older than 1.1, whose deployment converts what they have left."""
    if PROGRAM_FOLDER.exists() and not (PROGRAM_FOLDER / PROGRAM_SINCE_1_1).exists():
        sys.exit("this host was last deployed by a govcloud older than 1.1")


def require_release(declared: str) -> None:
    """Exit if the host's Debian release is not the `declared` one: installing packages would mix two releases."""
    if declared and (found := platform.freedesktop_os_release().get("VERSION_CODENAME")) != declared:
        sys.exit(f"this host runs {found}, but its image is declared as {declared}: see `deploy --reimage`")


def require_machine(declared: str) -> None:
    """Exit if the host's processor is not the `declared` one, for which the bundle has its packages."""
    if declared and (found := platform.machine()) != declared:
        sys.exit(f"this host is {found}, but its image is declared for {declared}: correct images.*.architecture")


def plan_files(request: dict[str, Any], package: dict[str, str]) -> dict[str, str]:
    """Return the SHA-256 of each file that the request would write, and an empty text for each that it would delete."""
    programs = {PROGRAM_FOLDER / name: text for name, text in package.items() if "/" not in name}
    texts = {str(path): text for path, text in programs.items() if not has_text(path, text)}
    texts |= {file["path"]: file["content"] for file in request["files"] if needs_update(file)}
    deleted = dict.fromkeys(remove_extra_files(request["exact"], request["files"], dry=True), "")
    return deleted | {path: hashlib.sha256(text.encode()).hexdigest() for path, text in texts.items()}


def describe_files(files: list[dict[str, Any]]) -> tuple[list[dict[str, str]], list[str]]:
    """Return the differences of the files that need an update, and the commands and restarts that follow."""
    diff, actions, handlers = [], [], read_pending()
    for file in filter(needs_update, files):
        path, wanted = Path(file["path"]), desired_permissions(file)
        diff.append(build_content_diff(path, file["content"], wanted[2]))
        if not path.is_file() or current_permissions(path) != wanted:
            actions.append("set {} to {}:{} {:04o}".format(path, *wanted))
        handlers += handlers_for(file)
    actions += (f"{kind} {shlex.join(what) if kind == 'run' else what}" for kind, what in handlers)
    return diff, list(dict.fromkeys(actions))


def apply_state(request: dict[str, Any]) -> dict[str, Any]:
    """Apply the requested state and return the `changes`, with a `diff` and `actions` to show.

    With `dry`, change nothing, and add to the `planned` files of the earlier tasks.
    """
    files, dry = request["files"], request["dry"]
    require_upgradable()
    require_release(request["release"])
    require_machine(request["machine"])
    for file in files:
        file["content"] = file["content"] or ""  # Ansible renders an empty template as None
    try:
        package = json.loads(zlib.decompress(b64decode(request["host_package"]))) if request["host_package"] else {}
        planned = request["planned"] | plan_files(request, package) if dry else {}
        diff, handlers = describe_files(files) if request["diff"] else ([], [])
        installed = install_host_package(package, dry=dry) if package else []
        installed += install_packages(request["packages"], dry=dry) + ensure_directories(request["folders"], dry=dry)
        written, deleted = ensure_files(files, dry=dry), remove_extra_files(request["exact"], files, dry=dry)
        units = ensure_units(request["serve"], planned, dry=dry) + retire_units(request["retire"], dry=dry)
    except OSError as error:
        sys.exit(f"{error.filename or 'the disk'}: {error.strerror}")
    except subprocess.TimeoutExpired as late:
        sys.exit(f"{' '.join(late.cmd)}: timed out after {late.timeout:.0f} s")
    actions = [*(f"install {name}" for name in installed), *handlers, *(f"delete {name}" for name in deleted), *units]
    return {"changes": installed + written + deleted + units, "diff": diff, "actions": actions, "planned": planned}
