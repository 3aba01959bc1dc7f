"""Review rules for the commands of hooks, jobs, probes and power control."""

import re
from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.diagnostics.review_rule import FileProblem
from topology.diagnostics.rules import Problem
from topology.model.applications import ProbeStep
from topology.review.command_lines import Command, list_host_commands, list_power_commands, list_probe_steps
from topology.review.context import ReviewContext, warning_rule
from topology.review.data_deletion import strip_sql_comments

MIN_POWER_OFF_LIMIT_S = 5
_UNMARKED_CHANGE = re.compile(
    r"(?:^|;)\s*(?:drop|truncate|(?:delete|update)\b(?![^;]*\bwhere\b[^;]*\{))", re.IGNORECASE
)
"""Matches a statement without {mark} or a kept value in a WHERE clause, which cannot select the probe's record."""
_PLAINTEXT_DATABASE = re.compile(r"""sslmode["']?\s{0,8}[:=]\s{0,8}["']?disable\b""", re.IGNORECASE)
_CONSTANT_SELECT = re.compile(r"\s*(?:select|values)\b(?![\s\S]*(?:\bfrom\b|\w\())", re.IGNORECASE)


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
        (step.command and Command((), step.command).is_constant) or (step.sql and _CONSTANT_SELECT.match(step.sql))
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
        if deletes_all:
            yield Problem((*path, "delete"), message, fix)
        elif step.sql and _UNMARKED_CHANGE.search(strip_sql_comments(step.sql)):
            yield Problem((*path, "sql"), message, fix)


def _find_short_power_limits(context: ReviewContext) -> Iterator[Problem]:
    message = Text("this timeout is too short to power a server off and confirm it", "该超时时间不足以完成断电并确认")
    for name, site in context.cloud.sites.items():
        if site.power_off and site.power_off.limit < MIN_POWER_OFF_LIMIT_S:
            yield Problem(("sites", name, "power_off", "limit"), message, Text("write limit: 60s", "请写 limit: 60s"))


def _find_constant_power_queries(context: ReviewContext) -> Iterator[Problem]:
    message = Text("the result of this query does not depend on the server's power", "该查询的结果与服务器是否断电无关")
    fix = Text(
        "use a script that reads the named server's power state from its BMC or PDU, and exits with 0 only for off",
        "请使用从 BMC 或 PDU 读取指定服务器电源状态、且仅在已断电时以 0 结束的脚本",
    )
    queries = (one for one in list_power_commands(context.cloud) if one.path[-1] == "query")
    yield from (Problem(one.path, message, fix) for one in queries if one.is_constant)


def _find_plaintext_connections(context: ReviewContext) -> Iterator[Problem | FileProblem]:
    message = Text("this setting turns off TLS for the database", "该设置会关闭数据库连接的 TLS")
    fix = Text("use the `url` or the `sslmode` of the database under `needs`", "请使用数据库需求的 `url` 或 `sslmode`")
    commands = list_host_commands(context.cloud)
    yield from (Problem(one.path, message, fix) for one in commands if _PLAINTEXT_DATABASE.search(one.text))
    for line in (line for text in context.program_texts.values() for line in text.statements):
        if _PLAINTEXT_DATABASE.search(line.text) and "host=/" not in line.text:  # a Unix socket has no TLS
            yield FileProblem(line.path, message, fix, line.place)


COMMAND_REVIEWS = (
    warning_rule(
        "T831",
        f"A power-off command has at least {MIN_POWER_OFF_LIMIT_S} s to take effect.",
        f"断电命令的超时时间至少为 {MIN_POWER_OFF_LIMIT_S} 秒。",
        _find_short_power_limits,
    ),
    warning_rule(
        "T832",
        "A power-off query is not a constant such as `true`; a false success allows two writable primaries.",
        "断电查询不得是 `true` 之类结果固定的命令；误报成功会导致两个可写主库。",
        _find_constant_power_queries,
    ),
    warning_rule(
        "T876",
        "A program does not set `sslmode=disable`; the cloud's databases refuse connections without TLS.",
        "程序不得设置 `sslmode=disable`；云内数据库拒绝不使用 TLS 的连接。",
        _find_plaintext_connections,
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
)
