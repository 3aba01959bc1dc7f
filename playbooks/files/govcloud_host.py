"""Brings a host's packages, directories, files and systemd units to the desired state, and runs change handlers."""

from __future__ import annotations

import hashlib
import json
import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

# An emulated or overloaded host can need minutes for a command that normally takes a second.
SECONDS = 600
INSTALL_SECONDS = 900
LOCK_SECONDS = 120
# Handlers are recorded here until they have run, so the next run completes them if this one is killed.
PENDING = Path("/var/lib/govcloud/pending.json")
RUNS_WITH = Path("/var/lib/govcloud/runs-with")
UNITS = Path("/etc/systemd/system")
RELOAD = ["systemctl", "daemon-reload"]
APT = ["apt-get", "-y", "-q", "-o", f"DPkg::Lock::Timeout={LOCK_SECONDS}"]
KEEP_SETTINGS = ["-o", "Dpkg::Options::=--force-confdef", "-o", "Dpkg::Options::=--force-confold"]


def install(packages: list[str], *, dry: bool) -> list[str]:
    """Install the missing packages and return their names.

    If the installation fails, finish any interrupted dpkg run, update the package lists and try once more.
    """
    if not packages:
        return []
    told = carry_out(["dpkg-query", "-W", "-f=${Package} ${db:Status-Status}\n", *packages]).stdout.splitlines()
    missing = [name for name in packages if f"{name} installed" not in told]
    if missing and not dry:
        words = [*APT, *KEEP_SETTINGS, "install", "--no-install-recommends", *missing]
        if carry_out(words).returncode:
            do(["dpkg", "--configure", "-a", "--force-confdef", "--force-confold"])
            do([*APT, "update"])
            do(words)
    return missing


def make(folders: list[dict[str, Any]], *, dry: bool) -> list[str]:
    """Create or correct directories and return those that changed; each is {path, owner?, group?, mode?, whole?}.

    `whole` applies the owner recursively, because a user's UID on a new image may differ from that on the data volume.
    """
    changed = []
    for folder in ({"mode": "0755"} | folder for folder in folders):
        path = Path(folder["path"])
        if path.is_dir() and standing(path) == wanted(folder):
            continue
        changed.append(folder["path"])
        if not dry:
            path.mkdir(parents=True, exist_ok=True)
            if folder.get("whole") and standing(path)[:2] != wanted(folder)[:2]:
                for inside in path.rglob("*"):
                    if not inside.is_symlink():
                        shutil.chown(inside, *wanted(folder)[:2])
            own(path, folder)
    return changed


def put(files: list[dict[str, Any]], *, dry: bool) -> list[str]:
    """Write files and return the changed paths; each is {path, content, owner?, group?, mode?, once?, check?, ...}.

    `once` leaves an existing file alone. `check` is a command that validates the new file, whose path replaces %s. The
    optional handlers `run` (a command) and `restart` (a unit) are triggered when the file is created or changed.
    """
    pending = json.loads(PENDING.read_text()) if PENDING.exists() else []
    if not dry:
        pending = act_on(pending, "run")
    changed = []
    for file in files:
        file["content"] = file["content"] or ""  # Ansible renders an empty template as None
        if not differs(file):
            continue
        changed.append(file["path"])
        if dry:
            continue
        todo = acts(file)
        # Run earlier files' commands first, as this file may depend on them, unless it triggers the same ones.
        if any(kind == "run" and [kind, what] not in todo for kind, what in pending):
            pending = act_on(pending, "run")
        pending += [act for act in todo if act not in pending]
        note(pending)
        write(file)
    if not dry:
        act_on(act_on(pending, "run"), "restart")
    return changed


def acts(file: dict[str, Any]) -> list[Any]:
    """Return the handlers that a new or changed file triggers."""
    runs = [file["run"]] if "run" in file else []
    if UNITS in Path(file["path"]).parents:
        runs.append(RELOAD)
    return [["run", words] for words in runs] + ([["restart", file["restart"]]] if "restart" in file else [])


def differs(file: dict[str, Any]) -> bool:
    path = Path(file["path"])
    if not path.is_file():
        return True
    return not file.get("once") and (path.read_bytes() != file["content"].encode() or standing(path) != wanted(file))


def standing(path: Path) -> tuple[str | None, str | None, int]:
    """Return the path's owner, group and mode; a name is None if the account no longer exists."""
    names: list[str | None] = []
    for ask in (path.owner, path.group):
        try:
            names.append(ask())
        except KeyError:
            names.append(None)
    return names[0], names[1], path.stat().st_mode & 0o7777


def wanted(thing: dict[str, Any]) -> tuple[str, str, int]:
    return thing.get("owner", "root"), thing.get("group", "root"), int(thing.get("mode", "0644"), 8)


def own(path: Path, thing: dict[str, Any]) -> None:
    owner, group, mode = wanted(thing)
    shutil.chown(path, owner, group)
    path.chmod(mode)


def write(file: dict[str, Any]) -> None:
    path = Path(file["path"])
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(f".{path.name}.govcloud")
    new.unlink(missing_ok=True)
    with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as opened:
        opened.write(file["content"].encode())
        os.fsync(opened.fileno())
    if "check" in file:
        do([word.replace("%s", str(new)) for word in file["check"]], path)
    own(new, file)
    new.rename(path)


def clear(exact: list[str], files: list[dict[str, Any]], *, dry: bool) -> list[str]:
    """Delete all files in the `exact` directories that are not among `files`, and return their paths."""
    kept = {file["path"] for file in files}
    over = [path for folder in exact for path in Path(folder).rglob("*") if path.is_file() and str(path) not in kept]
    if not dry:
        for path in over:
            path.unlink()
    return [str(path) for path in over]


def act_on(pending: list[Any], kind: str) -> list[Any]:
    """Run the pending handlers of one kind and return the remaining ones."""
    mine, rest = [act for act in pending if act[0] == kind], [act for act in pending if act[0] != kind]
    if not mine:
        return pending
    for _, what in mine:
        do(what if kind == "run" else ["systemctl", "restart", what])
    note(rest)
    return rest


def serve(units: dict[str, list[str]], *, dry: bool) -> list[str]:
    """Enable and start each unit, restart it if its input files changed, and return the actions taken.

    The digest of the inputs is recorded only afterwards, so an interrupted restart is repeated by the next run.
    """
    done = []
    for unit, reads in units.items():
        record, found = RUNS_WITH / unit, digest(reads)
        renewed = bool(reads) and not (record.exists() and record.read_text() == found)
        todo = ["enable"] if says("is-enabled", unit) != "enabled" else []
        if says("is-active", unit) != "active":
            todo.append("start")
        elif renewed:
            todo.append("restart")
        done += [f"{verb} {unit}" for verb in todo]
        if dry:
            continue
        if todo and says("show", "--property=NeedDaemonReload", unit).endswith("=yes"):
            do(RELOAD)
        for verb in todo:
            # Without --no-reload, `enable` would reload all units.
            do(["systemctl", *(["--no-reload"] if verb == "enable" else []), verb, unit])
        if renewed:
            record.parent.mkdir(parents=True, exist_ok=True)
            record.write_text(found)
    return done


def retire(units: list[str], *, dry: bool) -> list[str]:
    """Stop and disable those of the units that an earlier run has started, and return the actions taken."""
    served = [unit for unit in units if (RUNS_WITH / unit).exists()]
    for unit in () if dry else served:
        do(["systemctl", "disable", "--now", unit])
        (RUNS_WITH / unit).unlink()
    return [f"disable {unit}" for unit in served]


def digest(reads: list[str]) -> str:
    """Return a digest of the given files and of all files in the given directories; missing paths are skipped."""
    files = [file for read in map(Path, reads) for file in (sorted(read.rglob("*")) if read.is_dir() else [read])]
    held = hashlib.sha256()
    for file in files:
        if file.is_file() and file.suffix != ".pyc":
            held.update(f"{file}\0".encode() + hashlib.sha256(file.read_bytes()).digest())
    return held.hexdigest()


def says(*question: str) -> str:
    return carry_out(["systemctl", *question]).stdout.strip()


def note(pending: list[Any]) -> None:
    PENDING.parent.mkdir(parents=True, exist_ok=True)
    PENDING.write_text(json.dumps(pending))


def do(words: list[str], path: Path | None = None) -> None:
    ended = carry_out(words)
    if ended.returncode:
        said = (ended.stderr or ended.stdout).strip()
        sys.exit(f"{path or ' '.join(words)}: {said} (exit code {ended.returncode})")


def carry_out(words: list[str]) -> subprocess.CompletedProcess[str]:
    environ, seconds = {**os.environ, "LC_ALL": "C.UTF-8"}, SECONDS
    if words[0] in {"apt-get", "dpkg"}:
        # SYSTEMD_OFFLINE avoids a daemon-reload per package; `ensure_units` reloads when needed.
        environ |= {"DEBIAN_FRONTEND": "noninteractive", "SYSTEMD_OFFLINE": "1"}
        seconds = INSTALL_SECONDS
    return subprocess.run(words, capture_output=True, text=True, timeout=seconds, check=False, env=environ)


def refuse_other_release(declared: str) -> None:
    """Exit if the host runs a different Debian release, because installing packages would partly upgrade it."""
    if declared and (found := platform.freedesktop_os_release().get("VERSION_CODENAME")) != declared:
        sys.exit(f"this host runs {found}, but its image is declared as {declared}: see `deploy --reimage`")


def main(asked: dict[str, Any]) -> None:
    """Apply the requested state and print the changes as JSON; with `dry`, only report them."""
    files, dry = asked["files"], asked["dry"]
    refuse_other_release(asked.get("release", ""))
    try:
        changed = install(asked["packages"], dry=dry) + make(asked["folders"], dry=dry) + put(files, dry=dry)
        changed += clear(asked["exact"], files, dry=dry) + serve(asked["serve"], dry=dry)
        print(json.dumps(changed + retire(asked.get("retire", []), dry=dry)))
    except OSError as error:
        sys.exit(f"{error.filename or 'the disk'}: {error.strerror}")
    except subprocess.TimeoutExpired as late:
        sys.exit(f"{' '.join(late.cmd)}: timed out after {late.timeout:.0f} s")
