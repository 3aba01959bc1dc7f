"""Suggests a fix for a host that failed to configure, by matching patterns in the failure message."""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from govcloud.text import Text

MAX_REASON_LENGTH = 300
MAX_APPLICATION_REASON_LENGTH = 1600
"""The length limit of an application's failure message; it is higher, to fit the program's last output lines."""
_APPLICATION_FAILURE = re.compile(r"\[application-[a-z]+\] ")


@dataclass(frozen=True)
class FailureHint:
    """A suggested fix for failure messages that match the regular expression `pattern`. The first match applies."""

    id: str
    pattern: str
    fix: Text


# These come first, because a program's output may contain any of the phrases that the other hints look for.
_APPLICATION_FIXES = {
    "secret": Text(
        "set the secret with `govcloud app secret`, then deploy again",
        "请用 `govcloud app secret` 设置该密钥后重新部署",
    ),
    "files": Text(
        "deploy from a machine that has the folder named in `program.files`; the installed program is unchanged",
        "请在具有 `program.files` 所指文件夹的机器上部署；程序未被改动",
    ),
    "template": Text(
        "correct the template, then deploy again; a template can use only `app` and the application's own needs",
        "请修正模板后重新部署；模板只能使用 `app` 及该应用自己的 needs",
    ),
    "artifact": Text(
        "check its `sha256`, `to` and `unpack`, update the bundle (`govcloud bundle PATH`), then deploy again",
        "请核对该制品的 `sha256`、`to` 和 `unpack`，更新软件包（`govcloud bundle PATH`）后重新部署",
    ),
    "image": Text(
        "check the container's `image` and `user`, update the bundle (`govcloud bundle PATH`), then deploy again; "
        "the installed program is unchanged",
        "请核对该容器的 `image` 和 `user`，更新软件包（`govcloud bundle PATH`）后重新部署；程序未被改动",
    ),
    "volume": Text(
        "correct the container's `volumes`, where each path is a `folder` under `needs` or `scratch`, then deploy "
        "again; the installed program is unchanged",
        "请修正该容器的 `volumes`（每个路径须为 `needs` 中的 `folder` 或 `scratch`）后重新部署；程序未被改动",
    ),
    "disk": Text(
        "free space on the host, or raise the template's `disk_gb`, then deploy again; "
        "the installed program is unchanged",
        "请清理该主机的磁盘，或调大模板的 `disk_gb` 后重新部署；程序未被改动",
    ),
    "package": Text(
        "check `program.packages` and `program.debconf`, update the bundle (`govcloud bundle PATH`), then deploy again",
        "请核对 `program.packages` 和 `program.debconf`，更新软件包（`govcloud bundle PATH`）后重新部署",
    ),
    "hook": Text(
        "correct the application's hook or raise its `timeout`, then deploy again to rerun the hook",
        "请修正该钩子或调大其 `timeout` 后重新部署，届时将再次执行",
    ),
    "sql": Text(
        "correct the file or `sql_files`, then deploy again; a file that failed runs again from its first line, and "
        "MySQL has kept its changes up to its last CREATE, ALTER, DROP or COMMIT",
        "请修正该文件或 `sql_files` 后重新部署；失败的文件将从第一行重新执行，"
        "而 MySQL 已保留其最后一条 CREATE、ALTER、DROP 或 COMMIT 为止的更改",
    ),
    "start": Text(
        "correct the program or raise `start_timeout`, then deploy again; `journalctl -u UNIT` on the host has its log",
        "请修正程序或调大 `start_timeout` 后重新部署；完整日志见该主机上的 `journalctl -u UNIT`",
    ),
    "handover": Text(
        "this host still has the previous version: read `journalctl -u UNIT` on the standby, correct the program, "
        "then deploy again",
        "该主机仍为原版本：请查看备用实例上的 `journalctl -u UNIT`，修正程序后重新部署",
    ),
    "lease": Text(
        "put the database that holds the lease first in `needs` again, or run "
        "`systemctl stop govcloud-application` on all the application's hosts (this stops it) and deploy again",
        "请将保存租约的数据库重新列在 `needs` 首位；或在该应用的所有主机上执行 `systemctl stop govcloud-application`"
        "（应用将停止）后重新部署",
    ),
    "stopped": Text(
        "fix the failure on the host named in the error, then deploy again",
        "请先处理所指主机上的故障，然后重新部署",
    ),
    "needs": Text(
        "check with `govcloud status PATH` that the application's dependencies are running, then deploy again",
        "请用 `govcloud status PATH` 确认该应用所依赖的服务正在运行，然后重新部署",
    ),
    "mount": Text(
        "check with `govcloud status PATH` that the object store is running, and that the host has /dev/fuse and "
        "fanotify; the hosts of an older lab get that after `govcloud lab power off` and `on`",
        "请用 `govcloud status PATH` 确认对象存储正在运行，并确认该主机有 /dev/fuse 与 fanotify；"
        "旧实验环境的主机须先 `govcloud lab power off` 再 `on`",
    ),
    "folder": Text(
        "no file was lost: correct the application's folder as the error describes, then deploy again",
        "没有文件丢失：请按错误提示处理该应用的文件夹后重新部署",
    ),
}
FAILURE_HINTS = (
    *(
        FailureHint(f"application-{code}", rf"^[^[]*\[application-{code}\] ", fix)
        for code, fix in _APPLICATION_FIXES.items()
    ),
    FailureHint("artifact", r"No repository has the artifact", _APPLICATION_FIXES["artifact"]),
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
        "before-1.1",
        r"govcloud older than 1\.1",
        Text(
            "deploy the cloud with govcloud 1.1 first, then with this version: see docs/how-to/upgrade.md",
            "请先用 govcloud 1.1 部署该云，再用本版本部署：参见 docs/how-to/upgrade.md",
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
        "stale-bundle",
        r"[Uu]nmet dependencies|held broken packages|Unable to satisfy dependencies",
        Text(
            "the host's image may have newer packages than the bundle: run `govcloud bundle PATH --refresh`, "
            "then deploy again",
            "主机镜像中的软件包可能比软件包目录中的新：请执行 `govcloud bundle PATH --refresh` 后重新部署",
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
    """Return a failure message as one line of limited length, with secrets redacted."""
    for secret in secrets:
        if secret:
            reason = reason.replace(secret, "[secret]")
    line = " ".join(reason.split())
    limit = MAX_APPLICATION_REASON_LENGTH if _APPLICATION_FAILURE.search(line) else MAX_REASON_LENGTH
    return line if len(line) <= limit else f"{line[: limit - 1]}…"
