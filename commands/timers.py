"""What the commands that write systemd timers share."""

from __future__ import annotations

import os
import pwd
import shlex
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Voice
from govcloud.text import Text

if TYPE_CHECKING:
    from dr_drills.drills.timers import Caller

PLACES = (
    *("HOME", "GOVCLOUD_HOME", "GOVCLOUD_CACHE", "GOVCLOUD_LAB_ROOT", "OS_CLIENT_CONFIG_FILE"),
    *("GOVCLOUD_PASSPHRASE_FILE", "PULUMI_CONFIG_PASSPHRASE_FILE", "AWS_SHARED_CREDENTIALS_FILE", "PGPASSFILE"),
)
"""Variables that say where things are: those that are set are set for a timer, too."""
SETTINGS = ("AWS_PROFILE", "AWS_REGION", "AWS_ENDPOINT_URL", "PGUSER")
SECRET_FILES = {
    "PULUMI_CONFIG_PASSPHRASE": "GOVCLOUD_PASSPHRASE_FILE",
    "AWS_SECRET_ACCESS_KEY": "AWS_SHARED_CREDENTIALS_FILE",
    "PGPASSWORD": "PGPASSFILE",
}
"""Secrets are never written into a unit; each has a variable that names a file instead."""


def caller() -> Caller:
    """Return how this command was called, for a timer to do the same."""
    from dr_drills.drills.timers import Caller
    from dr_drills.evidence.approvals.people import operator_name

    beside = Path(sys.executable).with_name("govcloud")
    environ = {name: str(Path(os.environ[name]).absolute()) for name in PLACES if os.environ.get(name)}
    environ |= {name: os.environ[name] for name in SETTINGS if os.environ.get(name)}
    return Caller(
        beside if beside.exists() else Path(sys.argv[0]).absolute(),
        pwd.getpwuid(os.getuid()).pw_name,
        Path.cwd(),
        environ | {"LOGNAME": operator_name()},
    )


def write_units(voice: Voice, texts: Mapping[str, str], folder: Path, **answer: object) -> None:
    """Write services and their timers, and say what they lack and how to enable them; `answer` is added to --json."""
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in texts.items():
        (folder / name).write_text(text, encoding="utf-8")
        voice.say(Text(f"written: {folder / name}", f"已生成：{folder / name}"))
    voice.document({"ok": True, "exit_code": 0, "written": [str(folder / name) for name in texts], **answer})
    for secret, file in SECRET_FILES.items():
        if os.environ.get(secret):
            voice.note(
                Text(
                    f"a timer does not know {secret}: keep it in a file, set {file}, and repeat this command",
                    f"定时器不知道 {secret}：请存入文件、设置 {file} 后重新执行本命令",
                )
            )
    # Copied, not linked: who can edit a unit can become root, and a home folder may not be mounted when systemd starts.
    copy = f"install -m 644 {shlex.quote(str(folder.absolute()))}/govcloud-*.{{service,timer}} /etc/systemd/system"
    if timers := " ".join(name for name in texts if name.endswith(".timer")):
        enable = f"{copy} && systemctl enable --now {timers}"
        voice.note(Text(f"to use them, as root: {enable}", f"以 root 启用：{enable}"))
