"""Checks that a managed application's program does not use govcloud's own ports, paths, accounts or systemd units."""

from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from govcloud.text import Text
from topology.checks.application_rules import build_application_check
from topology.derived.applications import FIRST_LOCAL_PORTS, HEALTH_PORT, HTTPS_PORT, DeclaredApplication
from topology.derived.program_files import is_reserved_path, is_system_directory
from topology.diagnostics.rules import Path, Problem
from topology.model import Cloud
from topology.model.applications import MAX_NEEDS


def _list_local_ports(kind: str, count: int = MAX_NEEDS) -> range:
    return range(FIRST_LOCAL_PORTS[kind], FIRST_LOCAL_PORTS[kind] + count)


PLATFORM_PORTS = (
    (range(22, 23), Text("SSH", "SSH")),
    (range(HTTPS_PORT, HTTPS_PORT + 1), Text("the proxy that terminates TLS", "终结 TLS 的代理")),
    (range(HEALTH_PORT, HEALTH_PORT + 1), Text("the application's agent", "应用代理程序")),
    (range(9100, 9101), Text("the metrics exporter", "指标采集程序")),
    (_list_local_ports("database"), Text("the local proxy for databases", "数据库的本机代理")),
    (_list_local_ports("store"), Text("the local proxy for object stores", "对象存储的本机代理")),
    (_list_local_ports("application"), Text("the local proxy for other applications", "其他应用的本机代理")),
)
RESERVED_USERS = (
    "root", "nobody", "_apt", "_chrony", "chrony", "haproxy", "messagebus", "prometheus", "sshd", "adm", "disk",
    "shadow", "sudo", "gov-operate", "gov-supervise", "govcloud*", "systemd-*",
)  # fmt: skip
"""User names that a program must not run as: system accounts, and the names of privileged groups."""
RESERVED_UNITS = (
    "govcloud*", "haproxy", "ssh", "sshd", "nftables", "chrony", "chronyd", "prometheus-node-exporter", "dbus",
    "networking", "cloud-init*", "cloud-config", "cloud-final", "systemd-*",
)  # fmt: skip


def find_covering_folder(application: DeclaredApplication, path: str) -> str | None:
    """Return the replicated folder whose mount point would hide `path` on the application's hosts, or None."""
    folders = (need.folder for need in application.spec.needs.values() if need.folder)
    return next((folder for folder in folders if PurePosixPath(path).is_relative_to(folder)), None)


def _find_port_conflicts(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    port = application.spec.port
    caches = (
        _list_local_ports("cache", len(application.list_needs("cache"))),
        Text("the local proxy for caches", "缓存的本机代理"),
    )
    program = application.spec.program
    # Containers have their own network, which has only the local proxies.
    is_contained = program and any(container.start for container in program.containers.values())
    for ports, user in (*PLATFORM_PORTS, caches) if program and port else ():
        if port in ports and (ports.start in FIRST_LOCAL_PORTS.values() or not is_contained):
            message = Text(f"port {port} is reserved for {user.en}", f"端口 {port} 已保留给{user.zh}")
            fix = Text(
                f"let the program listen on another port, such as 8080; clients still connect to {HTTPS_PORT}",
                f"请让程序监听其他端口，如 8080；客户端仍连接 {HTTPS_PORT} 端口",
            )
            yield Problem(("port",), message, fix)


def _find_invalid_artifacts(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    program = application.spec.program
    targets: set[str] = set()
    own = f"/opt/{application.key}"
    move = Text(f"use a dedicated path, such as {own}", f"请使用专用路径，如 {own}")
    for index, artifact in enumerate(program.artifacts if program else ()):
        path: Path = ("program", "artifacts", index)
        if bool(artifact.url) == bool(artifact.file):
            message = Text("an artifact needs exactly one source", "制品须有且只有一个来源")
            yield Problem(path, message, Text("write either url or file", "请填写 url 或 file 之一"))
        elif artifact.url and "@" in artifact.url.split("/")[2]:
            message = Text(
                "the URL contains credentials, but a topology file is not secret", "URL 含有登录信息，而拓扑文件不保密"
            )
            yield Problem(
                (*path, "url"), message, Text("download the artifact, and use `file`", "请先下载，再改用 `file`")
            )
        if is_reserved_path(artifact.to) or is_system_directory(artifact.to):
            message = Text(
                f"{artifact.to} is maintained by govcloud or the operating system",
                f"{artifact.to} 由 govcloud 或操作系统维护",
            )
            yield Problem((*path, "to"), message, move)
        elif artifact.to in targets:
            message = Text(f"an earlier artifact is also installed as {artifact.to}", f"已有制品安装到 {artifact.to}")
            yield Problem((*path, "to"), message, Text("give each artifact its own path", "请为每个制品指定各自的路径"))
        elif folder := find_covering_folder(application, artifact.to):
            message = Text(
                f"the replicated folder {folder} would hide this artifact", f"共享文件夹 {folder} 会遮盖该制品"
            )
            yield Problem((*path, "to"), message, move)
        targets.add(artifact.to)


def _find_reserved_users_and_units(cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    program = application.spec.program
    if program is None:
        return
    logins = (*(image.user for image in cloud.images.values()), *cloud.duties.operate, *cloud.duties.supervise)
    if program.user in logins or any(fnmatchcase(program.user, pattern) for pattern in RESERVED_USERS):
        message = Text(
            f"the account {program.user} belongs to the system or to the cloud's operators",
            f"账户 {program.user} 属于系统或云的运维方",
        )
        fix = Text("name a user that only this program uses, or remove `user`", "请使用程序专用的用户，或删除 `user`")
        yield Problem(("program", "user"), message, fix)
    for index, unit in enumerate(program.units):
        path = ("program", "units", index)
        if any(fnmatchcase(unit, f"{pattern}.service") for pattern in RESERVED_UNITS):
            message = Text(
                f"{unit} belongs to the platform, so it cannot be stopped with the program",
                f"{unit} 属于平台，不能随程序启停",
            )
            yield Problem(path, message, Text("list only the program's own services", "请只列出程序自己的服务"))
        elif unit in program.units[:index]:
            yield Problem(path, Text(f"{unit} is listed twice", f"{unit} 重复列出"), Text("list it once", "请只列一次"))


def _find_zero_timeouts(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    program, probe = application.spec.program, application.spec.probe
    timeouts: dict[Path, int] = {("probe", "timeout"): probe.timeout} if probe else {}
    if program:
        timeouts["program", "start_timeout"] = program.start_timeout
        timeouts |= {("program", "hooks", name, "timeout"): hook.timeout for name, hook in program.hooks if hook}
        timeouts |= {("program", "jobs", name, "timeout"): job.timeout for name, job in program.jobs.items()}
    message = Text("this timeout is zero, so the operation would always fail", "该超时时间为零，操作必然失败")
    fix = Text("write at least 1s; a timeout cannot be turned off", "请至少填写 1s；超时不能关闭")
    yield from (Problem(path, message, fix) for path, seconds in timeouts.items() if not seconds)


PROGRAM_CHECKS = (
    build_application_check(
        "T387",
        Text(
            "A managed application's port is not one that the platform uses on its hosts.",
            "托管应用的端口不得与平台在其主机上使用的端口冲突。",
        ),
        _find_port_conflicts,
    ),
    build_application_check(
        "T390",
        Text(
            "An artifact has exactly one source, and an installation path that nothing else uses.",
            "制品有且只有一个来源，且目标路径未被其他内容使用。",
        ),
        _find_invalid_artifacts,
    ),
    build_application_check(
        "T391",
        Text("A program does not use the platform's accounts or services.", "程序不得使用平台的账户或服务。"),
        _find_reserved_users_and_units,
    ),
    build_application_check(
        "T122", Text("An application's timeouts are at least 1s.", "应用的超时时间至少为 1s。"), _find_zero_timeouts
    ),
)
