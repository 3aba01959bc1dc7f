"""The errors that govcloud reports, each with an exit code and an error code that scripts can rely on.

GovcloudError                5  base class, never raised itself
├── AnswerNo                 1  a check ran and failed (error findings, a failed drill, drift)
├── WrongUsage               2  invalid command-line arguments
├── InputInvalid             3  an input file is unreadable or invalid
│   └── TopologyInvalid      3  the topology has errors; `findings` lists all of them
├── GateRefused              4  a safety check refused the operation (policy, approval, stale plan, lock)
│   └── StateMissing         4  resources exist at a site, but their state is not on this machine
├── OutsideFailed            5  an external system failed
│   └── SiteUnreachable      5  a site's OpenStack API does not respond
├── OutcomeUnknown           6  an operation may or may not have taken effect
└── Interrupted            130  stopped by the user; the state is consistent

The class names appear in JSON output as `error.kind`, so they cannot change.
docs/reference/error-codes.md lists the codes.
"""

from __future__ import annotations

import errno
from typing import TYPE_CHECKING, Any

from govcloud.text import MAX_CHOICES, NOTHING, Text, abbreviate_names

if TYPE_CHECKING:
    from collections.abc import Sequence

    from topology.diagnostics.findings import Finding


class GovcloudError(Exception):
    """An error to show to the user: what happened, where, and how to fix it.

    `code` identifies the cause and stays the same when the message is reworded or translated.
    """

    exit_code = 5
    code = "unspecified-error"
    json_kind = ""
    """The name in JSON output, if it is not that of the class."""

    def __init__(self, what: Text, *, code: str = "", where: str = "", fix: Text = NOTHING) -> None:
        super().__init__(what.en)
        self.code = code or self.code
        self.what, self.where, self.fix = what, where, fix

    def say(self, lang: str) -> str:
        """Return the message in `lang` as `where: what`, followed by the fix on a second line."""
        places = self.where.split(", ")
        where = abbreviate_names(places).say(lang) if len(places) > MAX_CHOICES else self.where
        head = f"{where}: {self.what.say(lang)}" if where else self.what.say(lang)
        fix = self.fix.say(lang)
        return f"{head}\n  -> {fix}" if fix else head

    def document(self, lang: str) -> dict[str, Any]:
        """Return the error as JSON values, with its texts in `lang`."""
        return {
            "kind": self.json_kind or type(self).__name__,
            "code": self.code,
            "where": self.where,
            "what": self.what.say(lang),
            "fix": self.fix.say(lang),
        }


class AnswerNo(GovcloudError):
    """A check, such as a validation or a drill, ran to completion and its result is a failure."""

    exit_code = 1


class WrongUsage(GovcloudError):
    """The command-line arguments are invalid."""

    exit_code = 2


class InputInvalid(GovcloudError):
    """An input file is unreadable or invalid."""

    exit_code = 3


class TopologyInvalid(InputInvalid):
    """The topology has errors, which `findings` lists."""

    code = "topology-invalid"

    def __init__(self, findings: Sequence[Finding]) -> None:
        count = len(findings)
        super().__init__(Text(f"the topology has {count} error(s)", f"拓扑文件有 {count} 处错误"))
        self.findings = tuple(findings)


class GateRefused(GovcloudError):
    """A safety check refused the operation."""

    exit_code = 4


class StateMissing(GateRefused):
    """Resources exist at a site, but the state that describes them is not on this machine."""


class OutsideFailed(GovcloudError):
    """An external system failed, such as an API, a host or the disk."""

    exit_code = 5


class SiteUnreachable(OutsideFailed):
    """A site's OpenStack API does not respond."""


class OutcomeUnknown(GovcloudError):
    """An operation may or may not have taken effect."""

    exit_code = 6


class Interrupted(GovcloudError):
    """The user stopped the command."""

    exit_code = 130


_PATH_ERRORS = (FileNotFoundError, PermissionError, IsADirectoryError, NotADirectoryError, FileExistsError)


def convert_os_error(error: OSError) -> GovcloudError:
    """Convert an operating system error into an error for the user, with the original as its cause."""
    where, reason = str(error.filename or ""), error.strerror or str(error) or type(error).__name__
    failure: GovcloudError
    if isinstance(error, _PATH_ERRORS):
        fix = Text("check the path and its permissions", "请检查路径及其权限")
        failure = InputInvalid(Text(reason, reason), code="path-unusable", where=where, fix=fix)
    elif error.errno in {errno.ENOSPC, errno.EDQUOT}:
        what = Text("no space left on the disk; no data was lost", "磁盘空间不足；没有数据丢失")
        fix = Text("free some space and run the command again", "请清理磁盘后重新执行命令")
        failure = OutsideFailed(what, code="local-disk-full", where=where, fix=fix)
    else:
        failure = OutsideFailed(Text(reason, reason), code="system-call-failed", where=where)
    failure.__cause__ = error
    return failure
