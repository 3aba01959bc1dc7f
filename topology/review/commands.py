"""Review rules for hooks, jobs and probes: they have an effect, report failures, and damage no data or host."""

from __future__ import annotations

import re
from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.diagnostics.rules import Problem
from topology.model.applications import ProbeStep
from topology.review.command_lines import Command, list_host_commands, list_power_commands, list_probe_steps
from topology.review.context import FileProblem, ReviewContext, warning_rule
from topology.review.program_scripts import list_unattended_lines

_TEMPORARY_PROGRAM = re.compile(r"/(?:tmp|var/tmp|dev/shm)/")
_CONSTANT_SELECT = re.compile(r"\s*(?:select|values)\b(?![\s\S]*(?:\bfrom\b|\w\())", re.IGNORECASE)
_UNBOUNDED_SQL = re.compile(
    r"\b(?:drop\s+(?:table|database|schema)|truncate\s+(?!-)|(?:delete\s+from|update\s+\S+\s+set)\b(?![^;]*\bwhere\b))",
    re.IGNORECASE,
)
_SQL_WITHOUT_VARIABLE = re.compile(r"\b(?:delete\s+from|update\s+\S+\s+set)\b[^;{]*(?:;|$)", re.IGNORECASE)
"""Matches a change that uses neither {mark} nor a kept value, so that its WHERE cannot select the probe's record."""
_SYSTEM_FOLDER = r"/(?:(?:etc|usr|var|var/lib|var/log|opt|srv|home|boot)/?)?\*?"
_DANGERS = (
    (
        (
            rf"\brm (?:-\S+ ){{1,4}}{_SYSTEM_FOLDER}(?:[\s;]|$)|\bmkfs\b|\bdd .*\bof=/dev/[svx]|\bdropdb\b"
            r"|(?i:\bdrop (?:database|schema)\b)|\bdb:(?:drop|reset)\b|\bflyway:? ?clean\b|\bmigrate:fresh\b"
        ),
        Text("this command destroys data every time that it runs", "该命令每次执行都会销毁数据"),
    ),
    (
        r"\bchmod (?:-\S+ )?(?:0?777|0?666|[ao]\+r?w|[ug]?\+s)|NOPASSWD|\busermod .*\b(?:sudo|root)\b|authorized_keys",
        Text("this command gives other accounts more rights on the host", "该命令会扩大其他账户在主机上的权限"),
    ),
    (
        (
            r"\biptables (?:-F|--flush)|\bnft flush\b|\bsetenforce 0|\bufw disable"
            r"|\bsystemctl (?:stop|disable|mask) .*\b(?:nftables|firewalld|auditd|apparmor|rsyslog|chrony|govcloud)"
        ),
        Text(
            "this command turns off the host's firewall or another protective service",
            "该命令会关闭主机的防火墙或其他防护服务",
        ),
    ),
    (
        r"\b(?:curl|wget)\b[^|]*\| ?(?:sudo )?(?:/\S*/)?(?:ba|da)?sh\b",
        Text("this command runs a download that no checksum verifies", "该命令会执行未经校验和验证的下载内容"),
    ),
    (
        r"\bcurl\b.* (?:-[a-zA-Z]*k[a-zA-Z]*|--insecure)\b|--no-check-certificate|StrictHostKeyChecking[= ]n",
        Text("this command does not verify the identity of its peer", "该命令不验证对端的身份"),
    ),
)


def _find_idle_commands(context: ReviewContext) -> Iterator[Problem]:
    fix = Text(
        "run a program that does the work and do not suppress its exit code, or remove this entry",
        "请填写实际完成工作的程序并保留其退出码，或删除此项",
    )
    for command in list_host_commands(context.cloud):
        if command.path[4] != "program":
            continue
        if command.has_no_effect:
            yield Problem(command.path, Text("this command does nothing", "该命令不做任何事"), fix)
        elif command.ignores_failure:
            yield Problem(
                command.path, Text("this command reports success even if it fails", "该命令失败时也报告成功"), fix
            )


def _find_shell_syntax(context: ReviewContext) -> Iterator[Problem]:
    message = Text(
        "this command is written for a shell, but runs without one", "该命令按 shell 语法书写，但执行时不经过 shell"
    )
    fix = Text(
        "write each argument as its own list item, and put pipes, redirections and && into a script",
        "请将每个参数写成单独的列表项，并把管道、重定向和 && 放入脚本",
    )
    commands = (*list_power_commands(context.cloud), *list_host_commands(context.cloud))
    yield from (Problem(command.path, message, fix) for command in commands if command.needs_shell)


def _touches_no_record(step: ProbeStep) -> bool:
    return bool(
        (step.command and Command((), step.command).has_no_effect) or (step.sql and _CONSTANT_SELECT.match(step.sql))
    )


def _describe_request(step: ProbeStep) -> dict[str, object]:
    return step.model_dump(exclude={"contains", "counts", "keep"})


def _find_probes_that_cannot_fail(context: ReviewContext) -> Iterator[Problem]:
    fix = Text(
        "let the write steps store {mark} in the application, and the read steps only fetch it from there",
        "请让 write 步骤把 {mark} 存入应用，read 步骤只从应用中读取",
    )
    for application in list_applications(context.cloud):
        probe, path = application.spec.probe, (*application.path, "probe")
        if probe is None or not probe.write:
            continue
        writes = [_describe_request(step) for step in probe.write if not step.get]
        checks = [step for step in probe.read if "{mark}" in (step.contains or "")]
        if all(map(_touches_no_record, probe.write)):
            yield Problem(
                (*path, "write"), Text("the probe's write steps store no record", "这些步骤没有保存任何记录"), fix
            )
        elif all(_touches_no_record(step) or _describe_request(step) in writes for step in checks):
            message = Text(
                "the probe's read steps produce the test marker themselves, so they succeed even if the record is lost",
                "这些步骤自行产生标记，记录丢失时也会成功",
            )
            yield Problem((*path, "read"), message, fix)


def _find_destructive_probes(context: ReviewContext) -> Iterator[Problem]:
    message = Text(
        "this step changes or deletes more than the probe's own record", "该步骤修改或删除的不只是探针自己的记录"
    )
    fix = Text(
        "restrict the step to the test record with {mark} or an ID saved by `keep`",
        "请用 {mark} 或保留的 ID 将其限定于该条记录",
    )
    for path, step in list_probe_steps(context.cloud):
        deletes_all = step.delete and "{" not in f"{step.delete}{step.body}{step.json_body}{list(step.form.values())}"
        if deletes_all and not re.search(r"probe|session|logout|token", step.delete or ""):
            yield Problem((*path, "delete"), message, fix)
        elif step.sql and _changes_other_records(step.sql):
            yield Problem((*path, "sql"), message, fix)


def _changes_other_records(sql: str) -> bool:
    is_unrestricted = _UNBOUNDED_SQL.search(sql) or _SQL_WITHOUT_VARIABLE.search(sql)
    return bool(is_unrestricted) and not re.search(r"probe|on conflict", sql.lower())


def find_danger(command: str) -> Text | None:
    """Return why a command line is dangerous to run unattended, or None if it matches no known dangerous pattern."""
    return next((text for pattern, text in _DANGERS if re.search(pattern, command)), None)


def _find_dangerous_commands(context: ReviewContext) -> Iterator[Problem | FileProblem]:
    fix = Text(
        "remove the dangerous part of the command; if it is really needed, "
        "list this warning under `accepted` with the reason",
        "请删除该部分；确有必要时，请在 `accepted` 中注明理由",
    )
    for command in (*list_power_commands(context.cloud), *list_host_commands(context.cloud)):
        if danger := find_danger(command.text):
            yield Problem(command.path, danger, fix)
        elif _TEMPORARY_PROGRAM.match(command.argv[0]):
            message = Text(
                "this program is in a temporary folder, where any user can replace it and a reboot removes it",
                "该程序位于临时目录：任何用户都可替换，重启后还会消失",
            )
            yield Problem(command.path, message, Text("install the program below /opt", "请将其安装到 /opt 之下"))
    for application, _, line in list_unattended_lines(context):
        if danger := find_danger(line.text):
            yield FileProblem((*application.path, "program", "files"), danger, fix, line.place)


COMMAND_REVIEWS = (
    warning_rule(
        "T834",
        "A hook or job has an effect, and exits with an error if its work fails.",
        "钩子与定时任务须有实际作用，且工作失败时须报告失败。",
        _find_idle_commands,
    ),
    warning_rule(
        "T835",
        "Commands run without a shell, so operators such as | and && would be passed on as arguments.",
        "命令不经过 shell 执行，|、&& 等符号只会被当作普通参数。",
        _find_shell_syntax,
    ),
    warning_rule(
        "T836",
        "A probe fails if its record is lost; otherwise a drill would report no data loss whatever happens.",
        "记录丢失时探针须失败；否则无论发生什么，演练都会报告没有数据丢失。",
        _find_probes_that_cannot_fail,
    ),
    warning_rule(
        "T837",
        "A probe changes only its own records, because it runs against production data.",
        "探针在生产数据上运行，因此只能改动自己的记录。",
        _find_destructive_probes,
    ),
    warning_rule(
        "T838",
        "A command or its script does not destroy data, weaken a host or run unverified code: it runs unattended.",
        "命令及其脚本在无人值守时执行，因此不得销毁数据、削弱主机防护或运行未经验证的代码。",
        _find_dangerous_commands,
    ),
)
