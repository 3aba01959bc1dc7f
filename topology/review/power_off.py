"""Review rules for `power_off`: the command stops the named server, and the query succeeds only if it is off.

The query runs first, and its success counts as proof. A query that always succeeds therefore allows two primaries.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.service_kind import list_databases
from topology.diagnostics.rules import Problem
from topology.review.command_lines import Command, list_power_commands
from topology.review.context import ReviewContext, warning_rule

MIN_LIMIT_S = 5
_LOCAL_SHUTDOWN = frozenset({"poweroff", "shutdown", "halt", "reboot", "systemctl", "init", "kill", "pkill"})
_IN_BAND = frozenset({"openstack", "nova"})
_UNRELATED = frozenset({"cat", "ls", "logger", "test", "[", "touch", "hostname", "mail", "wall", "uptime", "uname"})
_REACHABILITY = frozenset({"ping", "ping6", "fping", "arping", "nc", "ncat", "nmap", "telnet"})
_STATUS_PRINTERS = frozenset(
    {"ipmitool", "ipmipower", "virsh", "racadm", "redfishtool", "snmpget", "curl", "wget", "ssh"}
)
"""Tools that print the power state and exit with 0 whether the server is on or off."""
_OFF_WORDS = frozenset({"off", "poweroff", "power-off", "powerdown", "destroy", "stop", "shutdown", "forceoff"})
_OTHER_ACTIONS = frozenset({
    "on", "poweron", "power-on", "start", "status", "state", "is-off", "is-on", "domstate", "list", "show", "reset",
    "reboot", "restart", "cycle", "soft", "suspend",
})  # fmt: skip
_CHANGING_ACTIONS = _OFF_WORDS | {"on", "poweron", "power-on", "start", "reset", "reboot", "restart", "cycle"}
_COMPARISON = re.compile(
    r"(?:^|[\s/_-])(?:is|check|query|expect|assert|status|state|verify|test|wait|get|grep)", re.IGNORECASE
)
_HOST_PARAMETER = re.compile(r"\$\{?[0-9@*]")
_PLACEHOLDER = re.compile(r"(?:\$\{?|[{<%])(?:host|hostname|server|name|node)\b|^%[sh]$|^\{\}$", re.IGNORECASE)
_WRAPPER_FIX = Text(
    "use a script that takes the host name as its last argument and controls that server's BMC or PDU "
    "(docs/concepts/postgresql.md)",
    "请使用以主机名为最后一个参数、并控制该服务器 BMC 或 PDU 的脚本（见 docs/concepts/postgresql.md）",
)


def _list_words(command: Command) -> set[str]:
    """Return the arguments in lower case, with `--action=off` and `--off` as `off`."""
    arguments = (argument for call in command.calls for argument in call[1:])
    return {word.lower().rpartition("=")[2].lstrip("-") for argument in arguments for word in argument.split()}


def _does_nothing(command: Command) -> bool:
    return command.has_no_effect or (command.script is None and command.calls[0][0] in _UNRELATED)


def _explain_useless_command(command: Command) -> Text | None:
    programs, words = {call[0] for call in command.calls}, _list_words(command)
    if _does_nothing(command) or (programs and programs <= _REACHABILITY):
        return Text("this power-off command does not power off any server", "该命令不会使任何服务器断电")
    if programs & _LOCAL_SHUTDOWN:
        return Text(
            "this power-off command acts on the operator's machine, not on the server",
            "该命令作用于运维人员的机器，而非目标服务器",
        )
    if programs & _IN_BAND or ("ssh" in programs and words & _LOCAL_SHUTDOWN):
        return Text(
            "this power-off command needs Nova or the server itself, but it runs only when both are unreachable",
            "该命令依赖 Nova 或服务器自身，而它只在两者均不可达时才执行",
        )
    if words & _OTHER_ACTIONS and not words & _OFF_WORDS:
        return Text("this command requests an action other than powering off", "该命令请求的操作不是断电")
    return None


def _explain_useless_query(query: Command) -> Text | None:
    programs, words = [call[0] for call in query.calls], _list_words(query)
    if _does_nothing(query) or query.ignores_failure:
        return Text(
            "the result of this query does not depend on the server's power", "该查询的结果与服务器是否断电无关"
        )
    if not _REACHABILITY.isdisjoint(word for call in query.calls for word in call[:2]):
        return Text(
            "this power state query tests the network, but an unreachable server may still be running",
            "该查询测试的是网络，而不可达的服务器可能仍在运行",
        )
    if words & _CHANGING_ACTIONS and not _COMPARISON.search(query.text):
        return Text("this query changes the power state instead of reading it", "该查询会改变电源状态，而非读取")
    is_remote_script = programs[-1] == "ssh" and len(query.calls[-1]) > 2 and not words & {"true", "status", "uptime"}
    is_filtered = programs[-1] in {"curl", "wget"} and re.search(r"\s(?:-[a-zA-Z]*f|--fail)", query.text)
    prints_status = programs[-1] in _STATUS_PRINTERS | _IN_BAND or programs[-1].startswith("fence_")
    if (prints_status and not is_remote_script and not is_filtered) or words & {"is-on", "is-up", "is-running"}:
        return Text(
            "this power state query also exits with 0 while the server is on",
            "服务器仍在运行时，该查询同样以退出码 0 结束",
        )
    return None


def _find_useless_commands(context: ReviewContext) -> Iterator[Problem]:
    for command in list_power_commands(context.cloud):
        if command.path[-1] == "command" and (message := _explain_useless_command(command)):
            yield Problem(command.path, message, _WRAPPER_FIX)
    for name, site in context.cloud.sites.items():
        if site.power_off and site.power_off.limit < MIN_LIMIT_S:
            message = Text(
                "this timeout is too short to power a server off and confirm it", "该超时时间不足以完成断电并确认"
            )
            yield Problem(("sites", name, "power_off", "limit"), message, Text("write limit: 60s", "请写 limit: 60s"))


def _find_useless_queries(context: ReviewContext) -> Iterator[Problem]:
    fix = Text(
        "use a script that reads the named server's power state from its BMC or PDU, and exits with 0 only for off",
        "请使用从 BMC 或 PDU 读取指定服务器电源状态、且仅在已断电时以 0 结束的脚本",
    )
    for query in list_power_commands(context.cloud):
        if query.path[-1] == "query" and (message := _explain_useless_query(query)):
            yield Problem(query.path, message, fix)


def _ignores_host(command: Command) -> bool:
    if command.script is not None:
        # The first argument after the script becomes $0, so the host name is $1 only if another argument precedes it.
        is_first = command.argv[-1] == command.script
        return not (re.search(r"\$\{?0", command.script) if is_first else _HOST_PARAMETER.search(command.script))
    program, *arguments = command.calls[0]
    has_fixed_target = (program == "ipmitool" and arguments[-1:] != ["-H"]) or (
        program in {"curl", "wget"} and not (arguments and arguments[-1].startswith("-"))
    )
    return has_fixed_target or any(map(_PLACEHOLDER.search, arguments))


def _find_ignored_hosts(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    prefixes = "|".join(f"{name}-{site}" for name in list_databases(cloud) for site in cloud.sites)
    message = Text(
        "this command does not use the host name that govcloud appends to select the target server",
        "末尾附加的主机名并不决定该命令作用于哪台服务器",
    )
    for command in list_power_commands(cloud):
        names_one_host = prefixes and re.search(rf"\b(?:{prefixes})-\d", command.text)
        if not _does_nothing(command) and (names_one_host or _ignores_host(command)):
            yield Problem(command.path, message, _WRAPPER_FIX)


def _find_commands_for_other_sites(context: ReviewContext) -> Iterator[Problem]:
    for command in list_power_commands(context.cloud):
        own, named = command.path[1], _list_words(command) & context.cloud.sites.keys()
        if named and own not in named:
            other = min(named)
            yield Problem(
                command.path,
                Text(f"this command of {own} names the site {other}", f"{own} 的该命令指向中心 {other}"),
                Text(f"make the command act on the servers of {own}", f"请使其作用于 {own} 的服务器"),
            )


POWER_OFF_REVIEWS = (
    warning_rule(
        "T831",
        "A power-off command cuts the server's power, without help from Nova or from the server.",
        "断电命令须切断服务器的电源，且不依赖 Nova 或服务器自身。",
        _find_useless_commands,
    ),
    warning_rule(
        "T832",
        "A power-off query succeeds only if the server is off; a false success allows two writable primaries.",
        "断电查询只在服务器已断电时成功；误报成功会导致两个可写主库。",
        _find_useless_queries,
    ),
    warning_rule(
        "T833",
        "A power-off command and its query act on the server whose host name is appended.",
        "断电命令及其查询须作用于末尾附加的主机名所指的服务器。",
        _find_ignored_hosts,
    ),
    warning_rule(
        "T839",
        "A power-off command and its query act on their own site; "
        "a command copied from another site controls the wrong servers.",
        "断电命令及其查询须作用于本中心；从其他中心复制的命令会作用于错误的服务器。",
        _find_commands_for_other_sites,
    ),
)
