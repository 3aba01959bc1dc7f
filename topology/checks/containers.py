"""Checks of a managed application's containers: what runs in them, their host names, volumes and templates."""

from collections.abc import Iterator, Sequence
from graphlib import CycleError, TopologicalSorter
from pathlib import PurePosixPath

from govcloud.text import Text
from topology.checks.application_rules import build_application_check
from topology.derived.applications import FIRST_LOCAL_PORTS, DeclaredApplication
from topology.derived.containers import MAX_STOP_TIMEOUT_S
from topology.derived.need_values import list_template_values
from topology.derived.program_files import ProgramFile
from topology.diagnostics.rules import Path, Problem
from topology.language.suggestions import suggest_value
from topology.model import Cloud
from topology.model.applications import MAX_NEEDS, SCRATCH, Container, Hook

_PROXY_PORTS = frozenset(first + index for first in FIRST_LOCAL_PORTS.values() for index in range(MAX_NEEDS))


def _list_containers(application: DeclaredApplication) -> Iterator[tuple[Path, str, Container]]:
    program = application.spec.program
    for name, container in program.containers.items() if program else ():
        yield ("program", "containers", name), name, container


def _find_unrunnable_parts(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    if (program := application.spec.program) is None:
        return
    started = {name: one.after for name, one in program.containers.items() if one.start}
    if not (program.units or started):
        message = Text("the program has no unit and no container to start", "该程序没有要启动的服务或容器")
        yield Problem(("program",), message, Text("add `units` or `containers`", "请添加 `units` 或 `containers`"))
    hooks: dict[Path, Hook] = {("program", "hooks", name): hook for name, hook in program.hooks if hook}
    for path, hook in (hooks | {("program", "jobs", name): job for name, job in program.jobs.items()}).items():
        if hook.container and hook.container not in program.containers:
            message = Text(f"the program has no container {hook.container}", f"该程序没有容器 {hook.container}")
            yield Problem((*path, "container"), message, suggest_value(hook.container, program.containers))
        elif not (hook.container or hook.command):
            message = Text("this has nothing to run", "此项没有可执行的内容")
            yield Problem(path, message, Text("add `command` or `container`", "请添加 `command` 或 `container`"))
    for path, _, container in _list_containers(application):
        if container.stop_timeout > MAX_STOP_TIMEOUT_S:
            message = Text(
                f"a program is killed if it needs more than {MAX_STOP_TIMEOUT_S} s to stop",
                f"程序停止的时间超过 {MAX_STOP_TIMEOUT_S} 秒即被强制终止",
            )
            fix = Text(f"write at most {MAX_STOP_TIMEOUT_S}s", f"请最多填写 {MAX_STOP_TIMEOUT_S}s")
            yield Problem((*path, "stop_timeout"), message, fix)
        for index, other in ((index, other) for index, other in enumerate(container.after) if other not in started):
            message = Text(f"the program starts no container {other}", f"该程序不会启动名为 {other} 的容器")
            fix = Text("list only containers without `start: false`", "请只列出未设置 `start: false` 的容器")
            yield Problem((*path, "after", index), message, fix)
    try:
        TopologicalSorter(started).prepare()
    except CycleError as error:
        cycle = " -> ".join(error.args[1])
        message = Text(f"these containers wait for each other: {cycle}", f"这些容器相互等待：{cycle}")
        fix = Text("remove one of them from `after`", "请从 `after` 中删除其中之一")
        yield Problem(("program", "containers", error.args[1][0], "after"), message, fix)


def _find_clashing_addresses(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    containers = list(_list_containers(application))
    names = {"localhost"} | {one.lower() for _, name, container in containers for one in (name, *container.aliases)}
    taken: set[tuple[str, int]] = set()
    for key, need in application.spec.needs.items():
        if not containers:
            for option in (one for one in ("address", "owner") if getattr(need, one) is not None):
                message = Text(f"{option} has no effect without containers", f"没有容器时 {option} 无效")
                yield Problem(("needs", key, option), message, Text("remove it", "请将其删除"))
        elif need.address:
            host, port = need.address.lower().partition(":")[0], int(need.address.partition(":")[2])
            if host in names or (host, port) in taken or host.replace(".", "").isdecimal():
                message = Text(
                    f"{host} is an IP address, or the name of a container or of another address",
                    f"{host} 是 IP 地址，或已是某个容器或其他地址的名称",
                )
                fix = Text(f"use a name of its own, such as {key}", f"请使用专用的名称，如 {key}")
                yield Problem(("needs", key, "address"), message, fix)
            elif port > 65535 or port in _PROXY_PORTS or port == application.spec.port:
                message = Text(
                    f"port {port} is invalid, or is used by the application or a local proxy",
                    f"端口 {port} 无效，或已被应用或本机代理占用",
                )
                fix = Text("use the service's usual port, such as 5432", "请使用该服务的常用端口，如 5432")
                yield Problem(("needs", key, "address"), message, fix)
            taken.add((host, port))


def _find_invalid_volumes(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    folders, program = [need.key for need in application.list_needs("folder")], application.spec.program
    for path, _, container in _list_containers(application):
        for target, source in container.volumes.items():
            if source == SCRATCH and source in folders:
                message = Text(
                    "scratch is also the name of a folder under `needs`", "scratch 同时是 `needs` 中文件夹的名称"
                )
                yield Problem((*path, "volumes", target), message, Text("rename that folder", "请为该文件夹另取名称"))
            elif source.startswith("/"):
                if not (program and program.files):
                    yield _describe_unknown_file((*path, "volumes", target), source)
            elif source not in folders and source.partition(":")[0] != SCRATCH:
                message = Text(f"{source} is not a folder under `needs`", f"{source} 不是 `needs` 中的文件夹")
                yield Problem((*path, "volumes", target), message, suggest_value(source, [*folders, SCRATCH]))


def find_unknown_volume_files(application: DeclaredApplication, files: Sequence[ProgramFile]) -> Iterator[Problem]:
    """Yield a problem for each volume whose source is a path that the program's `files` do not have."""
    for path, _, container in _list_containers(application):
        for target, source in container.volumes.items():
            if source.startswith("/") and not any(PurePosixPath(file.path).is_relative_to(source) for file in files):
                yield _describe_unknown_file((*application.path, *path, "volumes", target), source)


def _describe_unknown_file(path: Path, source: str) -> Problem:
    message = Text(
        f"{source} is not in `program.files`, and a container gets no other path of the host",
        f"{source} 不在 `program.files` 中，而容器不能使用主机的其他路径",
    )
    fix = Text("add the file there, or name a folder under `needs`", "请在其中添加该文件，或改用 `needs` 中的文件夹")
    return Problem(path, message, fix)


def _find_invalid_variables(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    for path, _, container in _list_containers(application):
        from topology.checks.program_templates import find_template_problems  # noqa: PLC0415 - Jinja loads slowly

        values = list_template_values(application)
        for name, template in container.environment.items():
            for _, message, fix in find_template_problems(template.encode(), values) if "{" in template else ():
                yield Problem((*path, "environment", name), message, fix)


CONTAINER_CHECKS = (
    build_application_check(
        "T470",
        Text(
            "A program starts a unit or a container, can stop in time, and names only containers that it has.",
            "程序须启动至少一个服务或容器，能及时停止，且只引用已有的容器。",
        ),
        _find_unrunnable_parts,
    ),
    build_application_check(
        "T471",
        Text(
            "The `address` of a need is used by containers, and clashes with no other name or port.",
            "需求的 `address` 须供容器使用，且不与其他名称或端口冲突。",
        ),
        _find_clashing_addresses,
    ),
    build_application_check(
        "T472",
        Text(
            "A container's volume is a replicated folder, scratch space, or a path of the program's files.",
            "容器的卷须为共享文件夹、临时空间或程序文件中的路径。",
        ),
        _find_invalid_volumes,
    ),
    build_application_check(
        "T473",
        Text(
            "A container's environment is valid Jinja, and uses only its own application's values.",
            "容器的环境变量须为合法的 Jinja，且只使用本应用的值。",
        ),
        _find_invalid_variables,
    ),
)
