"""Reads the operator's SSH configuration, and overrides the settings in it that only suit interactive logins."""

import os
import re
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text

INHERITED_ENV = ("HOME", "PATH", "USER", "SSH_AUTH_SOCK", "KRB5CCNAME", "XDG_RUNTIME_DIR")
GENERATED_HEADER = "# Written by govcloud"
"""The first words of an ssh config file that govcloud generated; they distinguish it from the operator's files."""
READ_TIMEOUT_S = 5.0
"""The timeout for `ssh -G`, which can be slow because it runs `Match exec` commands and resolves host names."""
ANY_SERVER = "192.0.2.1"
"""A placeholder server address (RFC 5737) passed to `ssh -G` to read the configuration. Nothing connects to it."""
SERVER_SETTINGS = (
    "Port=22",
    "PubkeyAuthentication=yes",
    "PreferredAuthentications=publickey",
    "RemoteCommand=none",
    "UpdateHostKeys=no",
    # Root on a department's host must not be able to use the operator's keys or display.
    "ForwardAgent=no",
    "ForwardX11=no",
    # The cloud's key must not outlive the command.
    "AddKeysToAgent=no",
)
"""The ssh options that override the operator's configuration for every login to a server of the cloud."""
_UNATTENDED_SETTINGS = (
    "RequestTTY=no",
    "PermitLocalCommand=no",
    "ClearAllForwardings=yes",
    "LogLevel=INFO",  # ssh's messages distinguish a booting host from a refused login
)
_SESSION_SETTINGS = ("SessionType=default", "StdinNull=no", "ForkAfterAuthentication=no")
"""The ssh options for unattended sessions that require OpenSSH 8.7 or later; older versions reject them."""
_FILE_READ = re.compile(r"^debug1: Reading configuration data (.+)$", re.MULTILINE)
_BLOCK_APPLIED = re.compile(r"^debug1: (.+) line (\d+): Applying options for ", re.MULTILINE)
_LINE_ERROR = re.compile(r"^(?!debug\d)(/.+?):? line (\d+):? (.+)$", re.MULTILINE)
_FILE_ERROR = re.compile(r"^(Bad owner or permissions) on (.+)$", re.MULTILINE)
_EXPANSION_ERROR = re.compile(r"env var (\$\{\w+\}) has no value|unknown key (%.)")
_BLOCK_START = re.compile(r"\s*(host|match)[\s=]", re.IGNORECASE)


@dataclass(frozen=True)
class SshSettings:
    """The result of `ssh -G`: the effective settings by lower-case keyword, and ssh's log of reading them.

    `values` is empty if ssh could not read its configuration.
    """

    values: Mapping[str, str] = field(default_factory=dict)
    log: str = ""

    def locate(self, text: str) -> str:
        """Return `file:line` of the first ssh config line that applies to the host and contains `text`, or ""."""
        return next((place for place, line in self._list_applied_lines() if text.lower() in line.lower()), "")

    def _list_applied_lines(self) -> Iterator[tuple[str, str]]:
        applied = set(_BLOCK_APPLIED.findall(self.log))
        for file in filter(os.path.isfile, dict.fromkeys(_FILE_READ.findall(self.log))):
            applies, text = True, Path(file).read_text(encoding="utf-8", errors="replace")
            for number, line in enumerate([] if text.startswith(GENERATED_HEADER) else text.splitlines(), 1):
                if start := _BLOCK_START.match(line):
                    # At this log level ssh names only the Host blocks that it applies.
                    applies = start[1].lower() == "match" or (file, str(number)) in applied
                if applies and not line.lstrip().startswith("#"):
                    yield f"{file}:{number}", line


def ssh_environment() -> dict[str, str]:
    """Return the environment for ssh: only the variables that locate keys, sockets and tickets, and no secrets."""
    return {name: os.environ[name] for name in INHERITED_ENV if name in os.environ} | {"LC_ALL": "C"}


@cache
def list_unattended_settings() -> tuple[str, ...]:
    """Return the ssh options for non-interactive connections, omitting those that the installed ssh lacks."""
    is_known = read_ssh_settings(("ssh", "-F", os.devnull, "-o", _SESSION_SETTINGS[0], ANY_SERVER)).values
    return _UNATTENDED_SETTINGS + (_SESSION_SETTINGS if is_known else ())


def read_ssh_settings(command: Sequence[str]) -> SshSettings:
    """Return the settings that an ssh command line would connect with, without connecting."""
    try:
        done = subprocess.run(
            (command[0], "-G", "-v", *command[1:]),
            env=ssh_environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=READ_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired, FileNotFoundError:
        return SshSettings()
    pairs = (line.partition(" ") for line in done.stdout.splitlines())
    return SshSettings({keyword: value for keyword, _, value in pairs}, done.stderr)


def require_valid_ssh_config(command: Sequence[str] = ("ssh", ANY_SERVER)) -> SshSettings:
    """Return the settings of an ssh command line. Raises InputInvalid if ssh rejects the operator's configuration.

    Other failures, such as a name that does not resolve, are left to the connection: they may concern only a lost site.
    """
    settings = read_ssh_settings(command)
    if settings.values:
        return settings
    if errors := [error for error in _LINE_ERROR.findall(settings.log) if not _is_warning(error[2])]:
        file, line, cause = errors[0]
        raise ssh_config_error(f"{file}:{line}", Text(cause, cause))
    if error := _FILE_ERROR.search(settings.log):
        fix = Text(
            "make yourself the file's owner, and run chmod 600 on the file", "请将该文件归您所有，并对其执行 chmod 600"
        )
        raise ssh_config_error(error[2], Text(error[1], error[1]), fix)
    if error := _EXPANSION_ERROR.search(settings.log):
        token, variables = error[1] or error[2], ", ".join(INHERITED_ENV)
        cause = Text(
            f"ssh cannot expand {token}; it receives only these environment variables: {variables}",
            f"ssh 无法展开 {token}；它只会收到以下环境变量：{variables}",
        )
        raise ssh_config_error(settings.locate(token), cause)
    return settings


def _is_warning(message: str) -> bool:
    """Return whether an ssh message about a configuration line is only a warning, not a fatal error."""
    return message.startswith(("Unsupported option", "Deprecated option"))


def ssh_config_error(place: str, cause: Text, fix: Text | None = None) -> InputInvalid:
    """Return the error for a line or file of the operator's SSH configuration."""
    return InputInvalid(
        Text(f"the SSH configuration cannot be used: {cause.en}", f"SSH 配置无法使用：{cause.zh}"),
        code="ssh-config-invalid",
        where=place,
        fix=fix or Text("correct or remove that line", "请更正或删除该行"),
    )
