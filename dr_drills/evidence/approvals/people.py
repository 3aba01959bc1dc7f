"""Who runs a command, by every name and key he has: none of them makes a second person."""

from __future__ import annotations

import getpass
import os
import pwd
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from dr_drills.evidence.approvals.signing import fingerprint
from govcloud.errors import GateRefused
from govcloud.text import Text

ROOT = "root"
LOGIN = Path("/proc/self/loginuid")
"""The account that somebody logged in by, whatever he became since; the kernel keeps it."""


def operators() -> frozenset[str]:
    """Return every name of who runs this command."""
    return frozenset(_names())


def operator_name() -> str:
    """Return who runs this command; "root" for an administrator who does not say who he is."""
    return next((name for name in _names() if name != ROOT), ROOT)


def refuse_nameless() -> None:
    """Raise GateRefused for root without a name: nobody could tell him from the second person."""
    if operators() <= {ROOT}:
        raise GateRefused(
            Text(
                "root is not a person: a run that needs a second one has to know the first",
                "root 不是具体的人：需要第二人批准的操作必须知道操作员是谁",
            ),
            where=ROOT,
            fix=Text(
                "log in as yourself and use sudo; at the console: LOGNAME=YOUR.NAME govcloud ...",
                "请以本人账户登录并使用 sudo；在控制台上：LOGNAME=本人姓名 govcloud ...",
            ),
        )


def own_keys() -> frozenset[str]:
    """Return the fingerprints of the public keys that lie with any of his accounts."""
    return frozenset(found for line in _public_keys() if (found := fingerprint(line)))


def _names() -> Iterator[str]:
    """Yield his names, those first that he cannot choose."""
    yield from filter(None, (os.environ.get("SUDO_USER", ""), _logged_in()))
    yield getpass.getuser()
    yield pwd.getpwuid(os.getuid()).pw_name


def _logged_in() -> str:
    with suppress(OSError, ValueError, KeyError):
        return pwd.getpwuid(int(LOGIN.read_text(encoding="ascii"))).pw_name
    return ""


def _public_keys() -> Iterator[str]:
    homes = {Path.home()}
    for name in operators():
        with suppress(KeyError):
            homes.add(Path(pwd.getpwnam(name).pw_dir))
    for file in (file for home in homes for file in (home / ".ssh").glob("*.pub")):
        with suppress(OSError):
            yield file.read_text(encoding="utf-8", errors="replace")
