"""Checks that an application's probe (its end-to-end test) is runnable and would detect a lost record."""

import json
import re
from collections.abc import Collection, Iterator, Mapping

from govcloud.text import Text
from topology.checks.application_rules import build_application_check
from topology.derived.applications import DeclaredApplication
from topology.derived.need_values import MARK_VALUE
from topology.diagnostics.findings import Finding
from topology.diagnostics.rules import Path, Problem
from topology.language.positions import Places
from topology.language.suggestions import suggest_value
from topology.model import Cloud
from topology.model.applications import HTTP_METHODS, ProbeStep, ProbeUpload

ACTIONS = (*HTTP_METHODS, "sql", "command", "cache")
BODIES = ("body", "json_body", "form")
MARK = f"{{{MARK_VALUE}}}"
_REQUEST_KEYS = (*ACTIONS, "headers", *BODIES, "files")
_PLACEHOLDER = re.compile(r"\{([a-z][a-z0-9_]*)(?::path)?\}")
_FORMATTED_PLACEHOLDER = re.compile(r"\{[a-z][a-z0-9_]*:[a-z]+\}")
_HTTP_PLACE = re.compile(r"header:[A-Za-z][A-Za-z0-9-]*(:last|:query\.[^:]+)?|(cookie|html):.+")
_BODY_PLACE = re.compile(r"after:.+|(?!(header|cookie|html|after):|\$\.)[^.\[\]]+(\.[^.\[\]]+)*")


def _list_steps(application: DeclaredApplication) -> Iterator[tuple[Path, ProbeStep]]:
    """Yield each step of the application's probe with its path, in the order in which the steps run."""
    probe = application.spec.probe
    for phase, index, step in probe.list_steps() if probe else ():
        yield ("probe", phase, index), step


def _list_set_keys(step: ProbeStep, keys: Collection[str]) -> list[str]:
    return [key for key in keys if getattr(step, key) != ProbeStep.model_fields[key].default]


def _list_placeholders(
    value: object, path: Path, pattern: re.Pattern[str] = _PLACEHOLDER
) -> Iterator[tuple[Path, str]]:
    """Yield the path and the name of each `{name}` in the strings of a value."""
    if isinstance(value, str):
        yield from ((path, name) for name in dict.fromkeys(pattern.findall(value)))
    elif isinstance(value, ProbeUpload):
        yield from _list_placeholders(value.model_dump(), path, pattern)
    elif isinstance(value, Mapping | list | tuple):
        for key, item in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from _list_placeholders(item, (*path, key), pattern)


def _find_malformed_steps(_cloud: Cloud | None, application: DeclaredApplication) -> Iterator[Problem]:
    for path, step in _list_steps(application):
        actions, bodies = _list_set_keys(step, ACTIONS), _list_set_keys(step, BODIES)
        bodies += ["files"] if step.files and not step.form else []
        if not actions:
            listed = ", ".join(ACTIONS)
            message = Text("this probe step has no action", "该探针步骤没有任何操作")
            yield Problem(path, message, Text(f"add one of: {listed}", f"请添加以下之一：{listed}"))
        elif len(actions) > 1:
            message = Text(
                f"this probe step has several actions: {', '.join(actions)}", f"该步骤有多个操作：{'、'.join(actions)}"
            )
            yield Problem(path, message, Text("write a separate step for each", "请为每个操作单独写一个步骤"))
        elif actions[0] not in HTTP_METHODS:
            for key in _list_set_keys(step, ("headers", *BODIES, "files")):
                message = Text(f"{key} has no effect on a {actions[0]} step", f"{key} 对 {actions[0]} 步骤无效")
                yield Problem((*path, key), message, Text(f"remove {key}", f"请删除 {key}"))
        elif len(bodies) > 1:
            message = Text(
                f"this request has several bodies: {', '.join(bodies)}", f"该请求有多个请求体：{'、'.join(bodies)}"
            )
            yield Problem(path, message, Text("keep only one request body", "请只保留一个请求体"))
        for key in _list_set_keys(step, ("counts", "missing")) if path[1] != "read" else ():
            message = Text(f"`{key}` is allowed only in a probe's read steps", f"`{key}` 只能用于探针的 read 步骤")
            yield Problem((*path, key), message, Text(f"remove {key}", f"请删除 {key}"))
        if step.cache and path[1] != "login":
            message = Text("`cache` is allowed only in a probe's login steps", "`cache` 只能用于探针的 login 步骤")
            fix = Text(
                "use HTTP, sql or command: a cache is not protected data",
                "缓存不是受保护的数据，请改用 HTTP、sql 或 command",
            )
            yield Problem((*path, "cache"), message, fix)
        if not _is_json(step.json_body):
            message = Text("a JSON body cannot contain infinity or NaN", "JSON 不支持无穷大与 NaN")
            yield Problem((*path, "json_body"), message, Text("write a finite number", "请写有限的数字"))
        yield from _find_invalid_keep_places(path, step)
        yield from _find_unused_body_format(path, step)


def _find_unused_body_format(path: Path, step: ProbeStep) -> Iterator[Problem]:
    if step.body_format != "text" and step.body is None:
        message = Text("body_format has no effect without a body", "没有 body 时，body_format 无效")
        fix = Text(
            f'add body: "{MARK}", or set `format` on an entry of `files`',
            f'请添加 body: "{MARK}"，或在 `files` 的条目中设置 `format`',
        )
        yield Problem((*path, "body_format"), message, fix)


def _is_json(value: object) -> bool:
    try:
        json.dumps(value, allow_nan=False)
    except ValueError:
        return False
    return True


def _find_invalid_keep_places(path: Path, step: ProbeStep) -> Iterator[Problem]:
    for name, place in step.keep.items():
        if not _BODY_PLACE.fullmatch(place) and (not step.is_http or not _HTTP_PLACE.fullmatch(place)):
            message = Text(
                f"{place} is not a valid location in this step's response", f"{place} 不是该步骤响应中的有效位置"
            )
            fix = Text(
                "write a dotted JSON path such as items.0.id, after:TEXT or body; for HTTP also header:NAME, "
                "header:NAME:last, header:NAME:query.KEY, cookie:NAME or html:NAME",
                "请写以点分隔的 JSON 路径（如 items.0.id）、after:文本 或 body；HTTP 步骤还可写 header:名称、"
                "header:名称:last、header:名称:query.键、cookie:名称 或 html:名称",
            )
            yield Problem((*path, "keep", name), message, fix)


def _find_unknown_values(_cloud: Cloud | None, application: DeclaredApplication) -> Iterator[Problem]:
    probe = application.spec.probe
    if probe is None:
        return
    given = (MARK_VALUE, *(need.key for need in application.list_needs("secret")))
    known = dict.fromkeys(given)
    for path, step in _list_steps(application):
        for key in (*_REQUEST_KEYS, "contains", "missing"):
            yield from _report_unknown_values(getattr(step, key), (*path, key), known)
        for name in step.keep:
            if name in given:
                message = Text(
                    f"the name {name} is already used by the probe's unique marker or by a secret",
                    f"{name} 已是探针唯一标记或密钥的名称",
                )
                yield Problem(
                    (*path, "keep", name), message, Text("use another name under `keep`", "请改用其他名称保留")
                )
        known |= dict.fromkeys(step.keep)
    # A header for all steps is sent as soon as any step has kept its value.
    yield from _report_unknown_values(probe.headers, ("probe", "headers"), known)


def _report_unknown_values(value: object, path: Path, known: Collection[str]) -> Iterator[Problem]:
    for place, name in _list_placeholders(value, path):
        if name not in known:
            message = Text(
                f"{{{name}}} is not `mark`, a secret of this application, or a value saved by an earlier step's `keep`",
                f"{{{name}}} 既不是标记或本应用的密钥，也不是之前步骤保留的值",
            )
            yield Problem(place, message, suggest_value(name, known))
    for place, text in _list_placeholders(value, path, _FORMATTED_PLACEHOLDER):
        name, _, form = text.strip("{}").partition(":")
        if name in known and (form == "path") != (path[-1] in HTTP_METHODS):
            message = Text(f"{text} would be sent as it is written", f"{text} 会被原样发送")
            fix = Text(
                f"write {{{name}}} or, only in a request's path, {{{name}:path}}",
                f"请写 {{{name}}}；{{{name}:path}} 只能用于请求路径",
            )
            yield Problem(place, message, fix)


def _find_inconclusive_probes(_cloud: Cloud | None, application: DeclaredApplication) -> Iterator[Problem]:
    probe = application.spec.probe
    if probe is None:
        return
    if not probe.write:
        phase = next((phase for phase in ("read", "cleanup", "login") if getattr(probe, phase)), None)
        if phase or not probe.ready:
            fix = Text(f"add write steps that store {MARK}", f"请添加保存 {MARK} 的 write 步骤")
            idle = Text("the probe has neither `ready` nor write steps", "探针既没有 `ready`，也没有 write 步骤")
            unused = Text(f"{phase} steps never run without write steps", f"没有 write 步骤时，{phase} 步骤不会执行")
            yield Problem(("probe", phase), unused, fix) if phase else Problem(("probe",), idle, fix)
        return
    sent = [probe.headers, *(getattr(step, key) for step in probe.write for key in _REQUEST_KEYS)]
    if all(name != MARK_VALUE for _, name in _list_placeholders(sent, ())):
        message = Text(
            f"no write step sends {MARK}, so the probe cannot find its test record again",
            f"没有 write 步骤发送 {MARK}，因此无法读回",
        )
        yield Problem(("probe", "write"), message, Text(f"put {MARK} in the record", f"请在记录中写入 {MARK}"))
    if not probe.read:
        message = Text(
            "no probe step reads the test record back, so its loss would go unnoticed",
            "没有步骤读回记录，记录丢失也无法发现",
        )
        fix = Text(f'add read steps, one with contains: "{MARK}"', f'请添加 read 步骤，其中一步写 contains: "{MARK}"')
        yield Problem(("probe", "write"), message, fix)
    for counts, zh in (("record", "记录"), ("file", "文件")):
        steps = {index: step for index, step in enumerate(probe.read) if step.counts == counts}
        if steps and not any(MARK in (step.contains or "") for step in steps.values()):
            message = Text(
                f"no step looks for {MARK} in the {counts}, so the probe would pass even if the {counts} were lost",
                f"没有步骤在{zh}中查找 {MARK}，即使{zh}丢失探针也会通过",
            )
            fix = Text(f'add contains: "{MARK}"', f'请添加 contains: "{MARK}"')
            yield Problem(("probe", "read", max(steps)), message, fix)


def _find_impossible_steps(_cloud: Cloud | None, application: DeclaredApplication) -> Iterator[Problem]:
    spec = application.spec
    no_port = Text("the application has no port for HTTP requests", "该应用没有可接收 HTTP 请求的端口")
    add_port = Text("add port: PORT, or probe by sql or command", "请添加 port: 端口，或改用 sql、command 探测")
    if spec.probe and spec.probe.ready and not spec.port:
        yield Problem(("probe", "ready"), no_port, add_port)
    for path, step in _list_steps(application):
        if not spec.port and (methods := _list_set_keys(step, HTTP_METHODS)):
            yield Problem((*path, methods[0]), no_port, add_port)
        if step.sql and not application.list_needs("database"):
            message = Text("the application has no database for SQL statements", "该应用没有可执行 SQL 的数据库")
            fix = Text("add needs: {db: {database: SERVICE}}", "请添加 needs: {db: {database: 服务名}}")
            yield Problem((*path, "sql"), message, fix)
        if step.cache and application.is_managed and not application.list_needs("cache"):
            message = Text("the application has no cache to read", "该应用没有可读取的缓存")
            fix = Text("add needs: {sessions: {cache: SERVICE}}", "请添加 needs: {sessions: {cache: 服务名}}")
            yield Problem((*path, "cache"), message, fix)
        for key in () if application.is_managed else _list_set_keys(step, ("command", "cache")):
            message = Text(
                "govcloud never logs in to the servers of a self-managed application",
                "govcloud 不会登录自管应用的服务器",
            )
            yield Problem((*path, key), message, Text("probe by HTTP or sql", "请改用 HTTP 或 sql 探测"))


PROBE_CHECKS = (
    build_application_check(
        "T392",
        Text(
            "A probe step has exactly one action, and only the keys that apply to that action.",
            "探针步骤有且只有一个操作，且只使用与之相符的键。",
        ),
        _find_malformed_steps,
    ),
    build_application_check(
        "T393",
        Text(
            "`{name}` in a probe is `mark`, one of the application's secrets, or a value saved earlier with `keep`.",
            "探针中的 `{名称}` 须为标记、本应用的密钥或之前保留的值。",
        ),
        _find_unknown_values,
    ),
    build_application_check(
        "T394",
        Text(
            "A probe that writes a test record also reads it back, so that the probe fails if the record is lost.",
            "写入记录的探针须读回其标记，使记录丢失时探针失败。",
        ),
        _find_inconclusive_probes,
    ),
    build_application_check(
        "T395",
        Text(
            "HTTP probes need a port, SQL probes a database, and command probes a managed application. "
            "A cache step needs a managed application with a cache.",
            "HTTP 探针需要端口，SQL 探针需要数据库，命令探针仅限托管应用，cache 步骤仅限有缓存的托管应用。",
        ),
        _find_impossible_steps,
    ),
)


def check_probe(application: DeclaredApplication, places: Places) -> list[Finding]:
    """Return the errors in the probe of a ready-made application, which belongs to no cloud yet."""
    finders = (_find_malformed_steps, _find_unknown_values, _find_inconclusive_probes, _find_impossible_steps)
    checks = zip(PROBE_CHECKS, finders, strict=True)
    return list(places.make_findings((check.rule, one) for check, find in checks for one in find(None, application)))
