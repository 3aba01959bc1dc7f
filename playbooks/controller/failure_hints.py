"""Suggests a fix for a host that failed to configure, by matching patterns in the failure message."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass

from govcloud.text import Text

MAX_REASON_LENGTH = 300


@dataclass(frozen=True)
class FailureHint:
    """A suggested fix for failure messages that match the regular expression `pattern`. The first match applies."""

    id: str
    pattern: str
    fix: Text


FAILURE_HINTS = (
    FailureHint(
        "host-key",
        r"Host key verification failed|REMOTE HOST IDENTIFICATION HAS CHANGED|host key is known for",
        Text(
            "the SSH host key differs from the one in the server's console log: if the server was rebuilt, run again "
            "with --refresh; otherwise find out which machine is using this address",
            "主机出示的密钥与其控制台不同：若曾重建，请加 --refresh 重试；否则请查明是谁在应答",
        ),
    ),
    FailureHint(
        "login",
        r"Permission denied",
        Text(
            "the host rejects the department's SSH key: check with `govcloud drift` that govcloud created this server",
            "主机不接受部门密钥：该服务器是否由 govcloud 创建？请用 `govcloud drift` 核对",
        ),
    ),
    FailureHint(
        "silent",
        r"timed out|No route to host|Connection refused|unreachable|Connection closed|Connection reset|Broken pipe",
        Text(
            "check with `openstack server show` that the server is running, start it if not, then run again",
            "服务器是否开机？请用 `openstack server show` 查看并启动，然后重新执行",
        ),
    ),
    FailureHint(
        "disk",
        r"No space left on device|[Dd]isk full|free space|not enough (?:disk )?space",
        Text("free disk space on the host, then run the command again", "请在该主机上腾出磁盘空间后重新执行"),
    ),
    FailureHint(
        "clock",
        r"not (?:yet )?valid (?:until|yet|for another)|certificate is not yet valid|certificate has expired|clock",
        Text(
            "set the host's clock (timedatectl), then run the same command again",
            "请校正该主机时钟（timedatectl）后重新执行",
        ),
    ),
    FailureHint(
        "patroni-3",
        r"[Pp]atroni (?:version )?3|Patroni >= ?4",
        Text(
            "Patroni 3 can lose data after a network partition: remove that package from the host, then run again",
            "Patroni 3 在网络恢复后会丢数据：请从主机移除该软件包后重新执行",
        ),
    ),
    FailureHint(
        "package",
        r"Unable to locate package|No package matching|Failed to fetch|Unable to fetch|Could not resolve|"
        r"No matching distribution|hash(?:es)? (?:do not|mismatch)|apt.*(?:update|cache)",
        Text(
            "packages come from the cloud's repository servers: check that one is running and that the bundle exists "
            "(`govcloud bundle PATH`), then run again",
            "软件包来自本云软件源：请确认至少一个软件源正常且已填充（`govcloud bundle PATH`），然后重新执行",
        ),
    ),
    FailureHint(
        "lock",
        r"[Cc]ould not get lock|is locked by|dpkg was interrupted",
        Text(
            "an earlier run was interrupted on this host: wait a minute, then run the command again",
            "此前的执行在该主机上中断：请稍候一分钟后重新执行",
        ),
    ),
)
DEFAULT_FIX = Text(
    "fix the problem, then run the command again; hosts that are already configured are skipped",
    "请处理后重新执行同一命令：已完成的主机不会重复配置",
)


def suggest_fix(reason: str) -> Text:
    """Return the suggested fix for a failure message."""
    return next((hint.fix for hint in FAILURE_HINTS if re.search(hint.pattern, reason)), DEFAULT_FIX)


def sanitize_reason(reason: str, secrets: Iterable[str]) -> str:
    """Return a failure message as one line of at most 300 characters, with secrets redacted."""
    for secret in secrets:
        if secret:
            reason = reason.replace(secret, "[secret]")
    line = " ".join(reason.split())
    return line if len(line) <= MAX_REASON_LENGTH else f"{line[: MAX_REASON_LENGTH - 1]}…"
