"""Review rules for the settings in a managed application's files and commands: TLS, memory, pools and data folders."""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Iterator
from pathlib import PurePosixPath

from govcloud.text import Text
from topology.derived.applications import DeclaredApplication, list_applications
from topology.diagnostics.rules import Problem
from topology.review.command_lines import list_host_commands
from topology.review.context import FileProblem, ReviewContext, warning_rule
from topology.review.program_lines import ProgramSetting, ProgramText
from topology.review.program_values import is_transient_name, list_folders, mentions_path

MAX_MEMORY_PERCENT = 90
"""The largest share of a server's memory for a program's heap; the OS, the proxy and overhead need the remainder."""
_IS = r"""["']?\s{0,8}(?:=>|[:=>]|\s)\s{0,8}["']?"""
_OFF = r"(?:false|no|off|0|none|disabled?)\b"
_WEAK_MODE = r"(?:disabled?|allow|prefer)\b"
_WEAK_TLS = re.compile(
    rf"ssl[_.-]?mode{_IS}{_WEAK_MODE}|(?:sslmode|url) ?\| ?replace\([^)]{{0,60}}{_WEAK_MODE}"
    rf"|postgres(?:ql)?://\S{{0,300}}[?&;](?:use)?ssl={_OFF}|jdbc_url ?\}}\}}\S{{0,100}}[?&;](?:use)?ssl={_OFF}"
    r"|NonValidatingFactory|\bVERIFY_NONE\b|\bCERT_NONE\b|_create_unverified_context|NoopHostnameVerifier"
    rf"|(?:reject_?unauthorized|(?:ssl|tls)[_.-]?verify|verify[_.-]?(?:ssl|tls|peer|certs?)|check_hostname){_IS}{_OFF}"
    rf"|[(,] ?verify=False|(?:skip[_.-]?(?:tls[_.-]?|ssl[_.-]?)?verify|disable-trust-manager){_IS}(?:true|yes|on|1)\b",
    re.IGNORECASE,
)
_UNIX_SOCKET = re.compile(r"host=/")
_DATABASE_NAME = r"(?:(?<![a-z])(?:db|pg)(?![a-z])|database|datasource|postgres|jdbc|hikari|druid)"
_TLS_SWITCH = re.compile(r"(?<![a-z])(?:use|enable|require)?(?:ssl|tls)(?:[_.-]?enabled?)?$")
_MEMORY_SIZE = re.compile(
    r"(?:-Xm[xs]|(?:heap_?size|heap_max|MaxDirectMemorySize|MaxRAM|GOMEMLIMIT|memory_limit|maxmemory|buffer_pool_size)"
    rf"{_IS})(?P<number>\d{{1,15}}) ?(?P<unit>[kmgt]?)|max[_-]old[_-]space[_-]size[= ](?P<mib>\d{{1,9}})"
    r"|RAMPercentage=(?P<percent>\d{1,3})",
    re.IGNORECASE,
)
_UNIT_MB = {"": 2**-20, "k": 2**-10, "m": 1, "g": 2**10, "t": 2**20}
_POOL_SIZE = re.compile(
    r"(?:pool|pool[_.-]?(?:max|(?:max[_.-]?)?size)|max[_.-]?(?:active|total|(?:open[_.-]?)?conn(?:ection)?s))$"
)
_LOCAL_PATH = re.compile(r"/(?:var|srv|opt|data\d?|home|tmp|mnt|usr|app|run|root|media|www)(?:/[\w.@+-]+)*/?")
_UPLOAD_NAME = re.compile(r"upload|attachment|media[_.-]?(?:root|dir|path)|ruoyi\.profile")
_STORAGE_NAME = re.compile(r"(?:storage|data|files?|documents?)[_.-]?(?:dir|directory|path|root|folder|location)$")


def _list_distinct_programs(
    context: ReviewContext, read_inputs: Callable[[DeclaredApplication], Hashable]
) -> Iterator[tuple[DeclaredApplication, ProgramText]]:
    """Yield one application, with its files, per distinct program folder and value of `read_inputs`.

    Thousands of applications may share one program, which then needs to be reviewed only once.
    """
    seen: set[Hashable] = set()
    for application in list_applications(context.cloud):
        program = application.spec.program
        if program and program.files and (key := (program.files, read_inputs(application))) not in seen:
            seen.add(key)
            yield application, context.program_texts.get(program.files, ProgramText())


def _is_database_setting(setting: ProgramSetting) -> bool:
    return bool(re.search(_DATABASE_NAME, f"{PurePosixPath(setting.line.installed_as).name} {setting.name}"))


def _weakens_tls(text: str) -> bool:
    return bool(_WEAK_TLS.search(text)) and not _UNIX_SOCKET.search(text)


def _find_weak_tls(context: ReviewContext) -> Iterator[Problem | FileProblem]:
    message = Text("this setting turns off TLS or the verification of the server", "该设置会关闭 TLS 或对服务器的验证")
    fix = Text(
        "use the `url` of the database under `needs`, or its `sslmode` and `sslrootcert`; for a bucket, "
        "trust its `ca_file`",
        "请使用需求的 `url`，或其 `sslmode` 与 `sslrootcert`；存储桶请信任其 `ca_file`",
    )
    yield from (Problem(one.path, message, fix) for one in list_host_commands(context.cloud) if _weakens_tls(one.text))
    for text in context.program_texts.values():
        switches = (one for one in text.settings if _TLS_SWITCH.search(one.name) and _is_database_setting(one))
        turned_off = {one.line for one in switches if re.match(_OFF, one.value.lower())}
        lines = (one for one in text.statements if _weakens_tls(one.text) or one in turned_off)
        yield from (FileProblem(line.path, message, fix, line.place) for line in lines)


def _describe_memory_excess(text: str, ram_gb: int) -> tuple[Text, Text] | None:
    """Return a warning and its fix if a command or setting lets a process use nearly all of a server's memory."""
    ram_mb, sizes = ram_gb * 1024, [0.0]
    for found in _MEMORY_SIZE.finditer(text):
        if found["percent"]:
            sizes.append(ram_mb * int(found["percent"]) / 100)
        else:
            sizes.append(int(found["mib"] or 0) or int(found["number"] or 0) * _UNIT_MB[(found["unit"] or "").lower()])
    if max(sizes) * 100 <= ram_mb * MAX_MEMORY_PERCENT:
        return None
    return Text(
        f"this setting lets the program use {max(sizes):,.0f} MiB of memory, "
        f"but its servers have {ram_mb:,} MiB in all",
        f"该设置允许程序使用 {max(sizes):,.0f} MiB 内存，而其服务器总共只有 {ram_mb:,} MiB",
    ), Text(
        f"allow at most {ram_mb * 3 // 4} MiB, or choose a template with a larger flavor.ram_gb",
        f"请设为不超过 {ram_mb * 3 // 4} MiB，或改用 flavor.ram_gb 更大的模板",
    )


def _find_oversized_heaps(context: ReviewContext) -> Iterator[Problem | FileProblem]:
    cloud = context.cloud
    ram_gb = {one.path: cloud.templates[one.spec.template].flavor.ram_gb for one in list_applications(cloud)}
    for command in list_host_commands(cloud):
        if excess := _describe_memory_excess(command.text, ram_gb[tuple(map(str, command.path[:4]))]):
            yield Problem(command.path, *excess)
    for application, text in _list_distinct_programs(context, lambda one: ram_gb[one.path]):
        for line in text.statements:
            if excess := _describe_memory_excess(line.text, ram_gb[application.path]):
                yield FileProblem((*application.path, "program", "files"), *excess, line.place)


def _get_connection_limit(application: DeclaredApplication) -> int:
    return max((need.connections for need in application.spec.needs.values() if need.database), default=0)


def _find_oversized_pools(context: ReviewContext) -> Iterator[FileProblem]:
    fix = Text(
        "use a smaller pool, or raise `connections` in the application's `needs`",
        "请缩小连接池，或调高需求的 `connections`",
    )
    for application, text in _list_distinct_programs(context, _get_connection_limit):
        limit = _get_connection_limit(application)
        for one in text.settings if limit else ():
            size = int(one.value) if one.value.isdecimal() else 0
            if size > limit and _POOL_SIZE.search(one.name) and _is_database_setting(one):
                message = Text(
                    f"one instance may open {size:,} database connections, "
                    f"but the limit for all instances together is {limit:,}",
                    f"单个实例最多会建立 {size:,} 个数据库连接，而所有实例合计只允许 {limit:,} 个",
                )
                yield FileProblem((*application.path, "program", "files"), message, fix, one.line.place)


def _read_storage_inputs(application: DeclaredApplication) -> Hashable:
    spec = application.spec
    commands = tuple(hook.command for _, hook in spec.program.hooks if hook) if spec.program else ()
    return spec.data, commands, tuple((one.key, one.kind, one.spec.folder) for one in application.list_needs())


def _list_unreplicated_paths(application: DeclaredApplication, text: ProgramText) -> Iterator[ProgramSetting]:
    """Yield the settings that put durable files outside the application's replicated folders."""
    folders, program = list_folders(application), application.spec.program
    # Without a folder, local files are expected if the application says so or passes them on to a bucket.
    if not folders and (application.spec.data in {"none", "own-replication"} or application.list_needs("bucket")):
        return
    hooks = [" ".join(hook.command) for _, hook in program.hooks if hook] if program else []
    statements = [*hooks, *(line.text for line in text.statements)]
    links = "\n".join(one for one in statements if re.search(r"\bln\s+-\w*s|^BindPaths=", one))
    whole = "\n".join(statements)
    has_unused_folder = any(
        f"{key}.path" not in whole and not mentions_path(whole, one) for key, one in folders.items()
    )
    for one in text.settings:
        if not _LOCAL_PATH.fullmatch(one.value) or is_transient_name(one.name) or mentions_path(links, one.value):
            continue
        path = PurePosixPath(one.value)
        # A setting may name the parent of the folder, as a data directory with the uploads below it does.
        if path.suffix or any(path.is_relative_to(it) or PurePosixPath(it).parent == path for it in folders.values()):
            continue
        names_folder = not folders.keys().isdisjoint(re.split(r"[_.-]", one.name))
        is_path = one.is_assignment or re.search(r"dir|path|root|folder", one.name)
        is_for_uploads = is_path and (names_folder or _UPLOAD_NAME.search(one.name))
        if is_for_uploads or (has_unused_folder and _STORAGE_NAME.search(one.name)):
            yield one


def _find_unreplicated_files(context: ReviewContext) -> Iterator[FileProblem]:
    fix = Text(
        "declare needs: {NAME: {folder: PATH, store: SERVICE}}, and write {{ NAME.path }} here in a *.j2 file",
        "请声明 needs: {名称: {folder: 路径, store: 服务}}，并在 *.j2 文件的此处写 {{ 名称.path }}",
    )
    for application, text in _list_distinct_programs(context, _read_storage_inputs):
        for one in _list_unreplicated_paths(application, text):
            message = Text(
                f"{one.value} is not in a replicated folder, so the files stored there are lost with their host",
                f"{one.value} 不在共享文件夹之内，存放在其中的文件会随主机一同丢失",
            )
            yield FileProblem((*application.path, "program", "files"), message, fix, one.line.place)


PROGRAM_SETTING_REVIEWS = (
    warning_rule(
        "T876",
        "A program uses TLS and verifies its servers; the cloud's databases refuse connections without TLS.",
        "程序须使用 TLS 并验证服务器；云内数据库拒绝不使用 TLS 的连接。",
        _find_weak_tls,
    ),
    warning_rule(
        "T877",
        f"A program's heap or cache takes at most {MAX_MEMORY_PERCENT}% of a server's memory, or the kernel kills it.",
        f"程序的堆或缓存不得超过服务器内存的 {MAX_MEMORY_PERCENT}%，否则会被内核终止。",
        _find_oversized_heaps,
    ),
    warning_rule(
        "T878",
        "A program's connection pool does not exceed the `connections` of its database under `needs`.",
        "程序的连接池不得超过其数据库需求的 `connections`。",
        _find_oversized_pools,
    ),
    warning_rule(
        "T879",
        "A program is configured to keep uploaded files in a replicated folder; no other path is replicated.",
        "程序须将上传的文件存入共享文件夹；其他路径不会复制到别的主机。",
        _find_unreplicated_files,
    ),
)
