"""The review rule for the systemd units and cron files of managed applications: a program does not run as root."""

import re
from collections.abc import Iterator, Sequence

from govcloud.text import Text
from topology.diagnostics.review_rule import FileProblem
from topology.review.context import ReviewContext, warning_rule
from topology.review.program_lines import ProgramLine, ProgramText

_UNIT_FILE = re.compile(r"/(?:etc|lib|usr/lib)/systemd/system/(?P<unit>[^/]+\.service)(?P<drop_in>\.d/[^/]+\.conf)?")
_ROOT_CRON_FOLDER = re.compile(r"/etc/cron\.(?:hourly|daily|weekly|monthly)/|/var/spool/cron/crontabs/root$")
_ROOT_CRON_ENTRY = re.compile(r"(?:@\w+|(?:[\w*/,-]+\s+){4}[\w*/,-]+)\s+root\s")
_CHANGES_USER = re.compile(r"\b(?:runuser|setpriv|su|gosu|chpst)\s(?!(?:-\S*\s)*root\b)")
_ROOT_RIGHTS = {
    "ExecStart": re.compile(r"^[@:-]*[+!]|^\S*\bsudo\s"),
    "Group": re.compile(r"^(?:root|0|sudo|disk|shadow|docker)$"),
    "SupplementaryGroups": re.compile(r"(?<!\S)(?:root|0|sudo|disk|shadow|docker)(?!\S)"),
    "AmbientCapabilities": re.compile(
        r"^~|CAP_(?:SYS_(?:ADMIN|MODULE|PTRACE|RAWIO)|DAC_\w+|SET[UG]ID|CHOWN|FOWNER|NET_ADMIN)", re.IGNORECASE
    ),
}
"""The systemd directives, with their values, that give a unit root privileges even if it runs as another user."""
_UNIT_FIX = Text(
    "write `User=` with the name in `program.user`, and move operations that need root to the `install` hook",
    "请在 `User=` 中填写 `program.user` 的用户名，需要 root 权限的操作请放入 `install` 钩子",
)
_CRON_FIX = Text(
    "declare the job under `program.jobs`, which runs it on one host as the program's user",
    "请在 `program.jobs` 中声明，它会以程序的用户身份在一台主机上执行",
)


def _group_unit_lines(text: ProgramText) -> Iterator[tuple[str, bool, list[ProgramLine]]]:
    """Yield (unit name, whether the program has its main file, lines) for each systemd unit, including drop-ins."""
    matches = (found for path in text.files if (found := _UNIT_FILE.fullmatch(path)))
    units: dict[str, list[re.Match[str]]] = {}
    for found in sorted(matches, key=lambda one: one["drop_in"] or ""):
        units.setdefault(found["unit"], []).append(found)
    for unit, files in units.items():
        yield unit, not files[0]["drop_in"], [line for found in files for line in text.files[found[0]]]


def _find_root_line(lines: Sequence[ProgramLine], *, is_complete: bool) -> ProgramLine | None:
    """Return the line that makes a systemd unit run with root privileges, or None.

    If only drop-ins are known (`is_complete` is false), a missing `User=` is not reported.
    """
    directives = [
        (key.strip(), value.strip().strip('"'), line)
        for line in lines
        for key, _, value in [line.text.partition("=")]
        if line.section == "Service."
    ]
    for key, value, line in directives:
        if key in _ROOT_RIGHTS and _ROOT_RIGHTS[key].search(value):
            return line
    last = {key: (value, line) for key, value, line in directives}
    user, line = last.get("User", ("", lines[0]))
    if user:
        return line if user in {"root", "0"} else None
    is_dynamic = last.get("DynamicUser", ("", line))[0].lower() in {"yes", "true", "on", "1"}
    changes_user = _CHANGES_USER.search(last.get("ExecStart", ("", line))[0])
    return line if (is_complete or "User" in last) and not is_dynamic and not changes_user else None


def _find_root_programs(context: ReviewContext) -> Iterator[FileProblem]:
    for text in context.program_texts.values():
        for unit, is_complete, lines in _group_unit_lines(text):
            if line := _find_root_line(lines, is_complete=is_complete):
                message = Text(f"{unit} runs with the rights of root", f"{unit} 以 root 权限运行")
                yield FileProblem(line.path, message, _UNIT_FIX, line.place)
        for path, lines in text.files.items():
            entries = [one for one in lines if path.startswith("/etc/cron") and _ROOT_CRON_ENTRY.match(one.text)]
            for line in lines[:1] if _ROOT_CRON_FOLDER.match(path) else entries:
                message = Text(f"cron runs {path} as root on every host", f"cron 会在每台主机上以 root 身份执行 {path}")
                yield FileProblem(line.path, message, _CRON_FIX, line.place)


PROGRAM_UNIT_REVIEWS = (
    warning_rule(
        "T875",
        "A program does not run as root, which can read the host's keys and turn off its firewall and fencing.",
        "程序不得以 root 身份运行：root 可读取主机的密钥，并关闭其防火墙与隔离。",
        _find_root_programs,
    ),
)
