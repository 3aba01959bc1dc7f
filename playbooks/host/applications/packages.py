"""Installs the program's Debian packages and creates its user."""

from __future__ import annotations

import os
import pwd
from pathlib import Path

from playbooks.host.applications.processes import ENVIRONMENT, CommandResult, run_limited, run_tool
from playbooks.host.applications.reporting import InstallFailed, redact_secrets, report_progress, summarize_output
from playbooks.host.applications.settings import DATA_FOLDER, Settings
from playbooks.host.packages import INSTALL, INSTALL_ENVIRONMENT, REPAIR_STEPS, list_missing_packages

# A program must not displace the platform's packages.
OPTIONS = ("--no-remove",)
APT_TIMEOUT_S = 4 * 3600
"""The hard time limit for apt. The controller stops it much sooner if it prints no new line for some minutes."""
APT_ENVIRONMENT = ENVIRONMENT | INSTALL_ENVIRONMENT | {"HOME": "/root"}


def install_packages(settings: Settings, *, download_only: bool = False) -> None:
    """Install the application's missing Debian packages; with `download_only`, only download them."""
    program = settings.program
    if program.debconf and not download_only:
        run_tool("debconf-set-selections", stdin="\n".join(program.debconf) + "\n")
    missing = list_missing_packages(program.packages)
    if not missing:
        return
    # Minimal images omit the manual's folders, but packages such as OpenJDK fail to configure without them.
    for section in range(1, 9):
        Path(f"/usr/share/man/man{section}").mkdir(parents=True, exist_ok=True)
    argv = (*INSTALL, *OPTIONS, *(["--download-only"] if download_only else []), *missing)
    if _run_package_tool(argv, settings).code:
        for step in REPAIR_STEPS:
            _run_package_tool(step, settings)
        if (result := _run_package_tool(argv, settings)).code:
            output = summarize_output(result.output, settings.secrets.values())
            raise InstallFailed("package", f"The packages {', '.join(missing)[:200]} cannot be installed. {output}")


def _run_package_tool(argv: tuple[str, ...], settings: Settings) -> CommandResult:
    shown = b""

    def show_last_line(_: float, output: bytes) -> None:
        nonlocal shown
        if (line := output.rpartition(b"\n")[0].rpartition(b"\n")[2].strip()) and line != shown:
            shown = line
            report_progress(redact_secrets(line.decode(errors="replace"), settings.secrets.values()))

    return run_limited(argv, APT_TIMEOUT_S, APT_ENVIRONMENT, show_last_line)


def ensure_user(user: str, data_folder: Path) -> pwd.struct_passwd:
    """Create the application's system user if it does not exist, and make it the owner of the data directory."""
    try:
        account = pwd.getpwnam(user)
    except KeyError:
        group = f"--gid={user}" if run_tool("getent", "group", user, check=False) else "--user-group"
        run_tool("useradd", "--system", group, f"--home-dir={DATA_FOLDER}", "--shell=/usr/sbin/nologin", user)
        account = pwd.getpwnam(user)
    data_folder.mkdir(parents=True, exist_ok=True)
    # A volume may come from a server on which the user had another ID.
    if data_folder.stat().st_uid != account.pw_uid:
        change_owner(data_folder, account)
        data_folder.chmod(0o750)
    return account


def change_owner(top: Path, account: pwd.struct_passwd) -> None:
    """Change the owner of a file or directory tree, without following symbolic links.

    `top` is changed last, so its owner shows whether an earlier call finished.
    """
    for folder, folders, files in os.walk(top, topdown=False):
        for name in (*folders, *files):
            os.lchown(Path(folder, name), account.pw_uid, account.pw_gid)
    os.lchown(top, account.pw_uid, account.pw_gid)
