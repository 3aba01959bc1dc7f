"""Finds all account names and SSH keys of the operator, so that the operator cannot approve their own plan."""

import getpass
import os
import pwd
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from dr_drills.evidence.approvals.signing import compute_fingerprint
from govcloud.errors import GateRefused
from govcloud.text import Text

ROOT = "root"
LOGINUID_FILE = Path("/proc/self/loginuid")
"""The kernel's record of the original login account; su and sudo do not change it."""


def get_operator_names() -> frozenset[str]:
    """Return every account name of the operator who runs this command."""
    return frozenset(_iter_account_names())


def get_operator_name() -> str:
    """Return the operator's name, or "root" if no personal account can be determined."""
    return next((name for name in _iter_account_names() if name != ROOT), ROOT)


def require_named_operator() -> None:
    """Raise GateRefused if the operator is known only as root, and so might be the same person as the approver."""
    if get_operator_names() <= {ROOT}:
        raise GateRefused(
            Text(
                "this run can need a second person's approval, so the operator must be a named user, not root",
                "可能需要第二人批准的操作必须由具名用户执行，不能只以 root 身份执行",
            ),
            code="operator-anonymous",
            where=ROOT,
            fix=Text(
                "log in as yourself and use sudo; at the console: LOGNAME=YOUR.NAME govcloud ...",
                "请以本人账户登录并使用 sudo；在控制台上：LOGNAME=本人姓名 govcloud ...",
            ),
        )


def read_operator_fingerprints() -> frozenset[str]:
    """Return the fingerprints of the public keys in ~/.ssh of all the operator's accounts."""
    return frozenset(fingerprint for line in _read_public_keys() if (fingerprint := compute_fingerprint(line)))


def _iter_account_names() -> Iterator[str]:
    """Yield the operator's account names, starting with those that are hardest to fake."""
    yield from filter(None, (os.environ.get("SUDO_USER", ""), _read_login_name()))
    yield getpass.getuser()
    yield pwd.getpwuid(os.getuid()).pw_name


def _read_login_name() -> str:
    with suppress(OSError, ValueError, KeyError):
        return pwd.getpwuid(int(LOGINUID_FILE.read_text(encoding="ascii"))).pw_name
    return ""


def _read_public_keys() -> Iterator[str]:
    homes = {Path.home()}
    for name in get_operator_names():
        with suppress(KeyError):
            homes.add(Path(pwd.getpwnam(name).pw_dir))
    for file in (file for home in homes for file in (home / ".ssh").glob("*.pub")):
        with suppress(OSError):
            yield file.read_text(encoding="utf-8", errors="replace")
