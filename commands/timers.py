"""Shared code of the commands that write systemd timers."""

from __future__ import annotations

import os
import pwd
import shlex
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Console
from govcloud.errors import InputInvalid
from govcloud.text import Text

if TYPE_CHECKING:
    from dr_drills.drills.timers import UnitEnvironment

PATH_VARIABLES = (
    *("HOME", "GOVCLOUD_HOME", "GOVCLOUD_CACHE", "GOVCLOUD_LAB_ROOT", "OS_CLIENT_CONFIG_FILE"),
    *("GOVCLOUD_PASSPHRASE_FILE", "PULUMI_CONFIG_PASSPHRASE_FILE", "AWS_SHARED_CREDENTIALS_FILE", "PGPASSFILE"),
    *("OS_CLIENT_SECURE_FILE", "AWS_CONFIG_FILE", "AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE"),
)
"""Environment variables that hold paths. Those that are set are copied into the systemd unit."""
SETTING_VARIABLES = ("AWS_PROFILE", "AWS_REGION", "AWS_ENDPOINT_URL", "PGUSER", "GOVCLOUD_FAULTS")
SECRET_FILES = {
    "PULUMI_CONFIG_PASSPHRASE": "GOVCLOUD_PASSPHRASE_FILE",
    "AWS_SECRET_ACCESS_KEY": "AWS_SHARED_CREDENTIALS_FILE",
    "PGPASSWORD": "PGPASSFILE",
}
"""For each environment variable that holds a secret, the variable that names a file with that secret instead.

Secrets are never written into a systemd unit, so a timer must read them from files.
"""


def capture_unit_environment() -> UnitEnvironment:
    """Return the executable, user, directory and environment of this command, for a systemd timer to reuse."""
    from dr_drills.drills.timers import UnitEnvironment
    from dr_drills.evidence.approvals.operator_identity import get_operator_name

    beside = Path(sys.executable).with_name("govcloud")
    environ = {name: str(Path(os.environ[name]).absolute()) for name in PATH_VARIABLES if os.environ.get(name)}
    environ |= {name: os.environ[name] for name in SETTING_VARIABLES if os.environ.get(name)}
    # Programs such as pulumi and a site's power-off command may be outside the PATH that systemd sets.
    if folders := [folder for folder in os.environ.get("PATH", "").split(os.pathsep) if folder.startswith("/")]:
        environ["PATH"] = os.pathsep.join(dict.fromkeys(folders))
    if not str(Path.cwd()).isprintable() or str(Path.cwd()).endswith(("\\", " ")):
        raise InputInvalid(
            Text(
                "the working directory's path has characters that a systemd unit cannot contain",
                "工作目录的路径含有 systemd 单元不支持的字符",
            ),
            code="timer-directory-unsupported",
            where=repr(str(Path.cwd())),
            fix=Text("run the command in another directory", "请在其他目录执行本命令"),
        )
    return UnitEnvironment(
        beside if beside.exists() else Path(sys.argv[0]).absolute(),
        pwd.getpwuid(os.getuid()).pw_name,
        Path.cwd(),
        environ | {"LOGNAME": get_operator_name()},
    )


def write_units(console: Console, texts: Mapping[str, str], folder: Path, **answer: object) -> None:
    """Write systemd unit files to `folder` and print how to enable them. `answer` is added to the --json output.

    Warn about secrets in the environment, because they are not passed on to the units.
    """
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in texts.items():
        (folder / name).write_text(text, encoding="utf-8")
        console.say(Text(f"created {folder / name}", f"已生成：{folder / name}"))
    console.print_document({"ok": True, "exit_code": 0, "written": [str(folder / name) for name in texts], **answer})
    for secret, file in SECRET_FILES.items():
        if os.environ.get(secret):
            console.note(
                Text(
                    f"{secret} is not passed to the timer: store it in a file, set {file} and repeat this command",
                    f"{secret} 不会传给定时器：请存入文件、设置 {file} 后重新执行本命令",
                )
            )
    # Copy rather than link: whoever can edit a unit can become root, and /home may not be mounted when systemd starts.
    copy = f"install -m 644 {shlex.quote(str(folder.absolute()))}/govcloud-*.{{service,timer}} /etc/systemd/system"
    if timers := " ".join(name for name in texts if name.endswith(".timer")):
        enable = f"{copy} && systemctl enable --now {timers}"
        console.note(Text(f"to enable the timers, run as root: {enable}", f"以 root 启用：{enable}"))
