"""Checks of departments: their site lists and the names of their servers."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.kind_names import MANAGED_APPLICATION
from topology.model import Cloud

# A host name has at most 63 characters, of which a dash and a two-digit server number take three.
MAX_PREFIX_LENGTH = 60


def _find_duplicate_sites(cloud: Cloud) -> Iterator[Problem]:
    for name, department in cloud.departments.items():
        for index, site in enumerate(department.sites):
            if site in department.sites[:index]:
                message = Text(f"{site} is listed twice", f"{site} 重复列出")
                yield Problem(
                    ("departments", name, "sites", index), message, Text("list each site once", "每个中心只列一次")
                )


def _list_server_prefixes(cloud: Cloud) -> Iterator[tuple[str, Path]]:
    """Yield the server name prefix and the topology path of each service and application."""
    for service, spec in cloud.declared_services.items():
        yield from ((f"{service}-{site}", ("services", service)) for site, count in spec.placement.items() if count)
    for name, department in cloud.departments.items():
        for key, application in department.applications.items():
            stem, path = f"{name}-{key}", ("departments", name, "applications", key)
            yield stem, path
            if application.program and (derived := cloud.services.get(stem)) and derived.kind == MANAGED_APPLICATION:
                yield from ((f"{stem}-{site}", path) for site in derived.placement)


def _keep_first_per_application(problems: Iterator[Problem]) -> Iterator[Problem]:
    """Yield only the first problem per application, which a managed application would repeat for every site."""
    seen: set[Path] = set()
    for problem in problems:
        if problem.path[0] == "services" or problem.path not in seen:
            seen.add(problem.path)
            yield problem


def _find_long_names(cloud: Cloud) -> Iterator[Problem]:
    for stem, path in _list_server_prefixes(cloud):
        if len(stem) > MAX_PREFIX_LENGTH:
            message = Text(
                f"the server name {stem} has {len(stem)} characters", f"服务器名 {stem} 有 {len(stem)} 个字符"
            )
            fix = Text(
                f"shorten its parts to at most {MAX_PREFIX_LENGTH} characters together, including the dashes",
                f"各名称连同连字符至多 {MAX_PREFIX_LENGTH} 个字符",
            )
            yield Problem(path, message, fix)


def _find_duplicate_names(cloud: Cloud) -> Iterator[Problem]:
    first: dict[str, Path] = {}
    for stem, path in _list_server_prefixes(cloud):
        other = first.setdefault(stem, path)
        if other != path:
            where = ".".join(map(str, other))
            message = Text(
                f"these servers would be named {stem}, like those of {where}",
                f"其服务器将命名为 {stem}，与 {where} 相同",
            )
            yield Problem(path, message, Text("rename one of the two applications or services", "请将其中之一改名"))


DEPARTMENT_CHECKS = (
    TopologyCheck(
        ValidationRule("T331", Text("A department lists each site only once.", "部门对每个中心只列一次。")),
        _find_duplicate_sites,
    ),
    TopologyCheck(
        ValidationRule(
            "T332",
            Text(
                "Server names (DEPARTMENT-APPLICATION-NUMBER or SERVICE-SITE-NUMBER) have at most 63 characters.",
                "服务器命名为 部门-应用-序号 或 服务-中心-序号；主机名至多 63 个字符。",
            ),
        ),
        lambda cloud: _keep_first_per_application(_find_long_names(cloud)),
    ),
    TopologyCheck(
        ValidationRule("T333", Text("Server names are unique.", "服务器名称各不相同。")),
        lambda cloud: _keep_first_per_application(_find_duplicate_names(cloud)),
    ),
)
