"""Resolves the Debian packages of managed applications for the offline bundle."""

from collections.abc import Iterable
from dataclasses import dataclass

from govcloud.errors import InputInvalid
from govcloud.text import Text
from playbooks.controller.bundle.apt import Apt, UnresolvablePackages
from topology.derived.applications import list_applications
from topology.derived.containers import list_runtime_packages
from topology.model import Cloud

HOST_ROLES = ("base", "disk", "haproxy", "application", "telemetry")
"""The Ansible roles that also run on an application's host; their packages must not conflict with the application's."""


@dataclass(frozen=True)
class ProgramPackages:
    """The Debian packages in one application's `program.packages`; `key` is that list's key path in the topology."""

    application: str
    key: str
    names: tuple[str, ...]


def list_program_packages(cloud: Cloud, suite: str) -> tuple[ProgramPackages, ...]:
    """Return the package lists of the managed applications whose hosts run this Debian release."""
    return tuple(
        ProgramPackages(one.name, ".".join((*one.path, "program", "packages")), names)
        for one in list_applications(cloud)
        if one.spec.program and (names := (*one.spec.program.packages, *list_runtime_packages(one.spec.program)))
        if one.name in cloud.services and cloud.release_of(one.name) == suite
    )


def resolve_program(apt: Apt, program: ProgramPackages, platform: Iterable[str]) -> list[tuple[str, str]]:
    """Return (name, version) of each package that apt would install for an application's program.

    `platform` lists govcloud's own packages on the host, which must stay installed.

    Raises:
        InputInvalid: a package does not exist, or cannot be installed together with the others.
    """
    # apt would accept some unknown names: it reads `a.b` as a pattern, and `chrony-` as a request to remove chrony.
    available = apt.available_packages()
    if unknown := ", ".join(name for name in program.names if name not in available):
        what = Text(
            f"application {program.application}: Debian {apt.suite} has no package named {unknown}",
            f"应用 {program.application}：Debian {apt.suite} 中没有名为 {unknown} 的软件包",
        )
        fix = Text(
            "correct the name, name a provider instead of a virtual package, or list the software under `artifacts`",
            "请更正名称；虚拟软件包请改写为其提供者；Debian 之外的软件请列入 `artifacts`",
        )
        raise InputInvalid(what, code="program-package-unknown", where=program.key, fix=fix)
    try:
        return apt.resolve_packages([*program.names, *platform])
    except UnresolvablePackages as error:
        detail = str(error)
        what = Text(
            f"application {program.application}: apt cannot install its packages: {detail}",
            f"应用 {program.application}：apt 无法安装其软件包：{detail}",
        )
        fix = Text(
            "remove the entry of `program.packages` that conflicts with another entry or with the host's base packages",
            "请删除 `program.packages` 中与其他项或主机基础软件包冲突的那一项",
        )
        raise InputInvalid(what, code="program-packages-conflict", where=program.key, fix=fix) from error
