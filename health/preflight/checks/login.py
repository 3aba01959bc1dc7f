"""Preflight checks of access to a site's OpenStack: login, API versions and Keystone roles."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from govcloud.errors import GovcloudError, SiteUnreachable
from govcloud.text import NOTHING, Text
from health.preflight.check import PreflightCheck, PreflightFinding, failed, passed
from health.preflight.facts import ApiVersion, KeystoneLogin, SiteFacts, require_fact
from health.preflight.requirements import SiteRequirements
from health.verdicts import Verdict

ADMIN = "admin"
VOLUME_SERVICE = "block-storage"
MIN_API_VERSIONS: dict[str, tuple[int, ...]] = {
    "identity": (3,),
    "network": (2,),
    "image": (2,),
    "compute": (2, 79),
    VOLUME_SERVICE: (3,),
}
"""The minimum version of each OpenStack API. Nova 2.79 is that of Train, the oldest supported release."""
ROLE_PURPOSES = {
    "manager": Text("a role for operators, who manage the departments' servers", "运：管理各部门的服务器"),
    "member": Text("a role for users, who create resources in a department's project", "用：在部门项目内创建资源"),
    "reader": Text("a read-only role for supervisors", "管：只能查看"),
}

SUBSTITUTE_ROLES = {"manager": ("member",)}
"""Roles to suggest as substitutes when Keystone lacks a role."""
NO_VOLUMES_FIX = Text("set volume_gb: 0 where no volume is needed", "不需要数据卷之处写 volume_gb: 0")


def _judge_error(error: GovcloudError) -> Verdict:
    """Return the verdict for an API error: UNKNOWN if it may be transient, otherwise FAIL."""
    return Verdict.UNKNOWN if isinstance(error, SiteUnreachable) or error.code == "api-rate-limited" else Verdict.FAIL


def _check_login(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    needed = Text("an administrator's token", "管理员令牌")
    if isinstance(facts.login, GovcloudError):
        yield PreflightFinding(_judge_error(facts.login), facts.login.what, needed, fix=facts.login.fix)
        return
    login, entry = facts.login, needs.declared.openstack
    yield passed(Text(f"{login.seconds:.1f} s", f"{login.seconds:.1f} 秒"))
    if ADMIN not in _lower_names(login.roles):
        actual = ", ".join(sorted(login.roles)) or "-"
        yield failed(
            Text(
                f"the account in the clouds.yaml entry {entry} has only these roles: {actual}",
                f"clouds.yaml 条目 {entry} 的账户角色为 {actual}",
            ),
            Text(
                "the admin role, to create projects, quotas, flavors and routers",
                "admin 角色，用于创建项目、配额、规格和路由器",
            ),
            Text("grant the admin role to the account", "请授予该账户 admin 角色"),
        )
    if not login.project:
        yield failed(
            Text(
                f"the clouds.yaml entry {entry} logs in without a project", f"clouds.yaml 条目 {entry} 登录时未指定项目"
            ),
            Text(
                "a token with project scope: Nova and Neutron refuse other scopes",
                "项目范围的令牌：Nova 与 Neutron 拒绝其他范围",
            ),
            fix=Text(
                f"clouds.yaml, {entry}: set project_name and project_domain_name, remove system_scope and domain_name",
                f"clouds.yaml 的 {entry}：设置 project_name 与 project_domain_name，并删除 system_scope 与 domain_name",
            ),
        )
    yield from _check_region(entry, login)
    if facts.keystone_sharing_sites:
        names = ", ".join(site for site in needs.cloud.sites if site in {needs.site, *facts.keystone_sharing_sites})
        yield failed(
            Text(f"{names} are regions of one Keystone", f"{names} 是同一 Keystone 的多个区域"),
            Text(
                "a separate Keystone for each site, because all sites use the same group, project and user names",
                "每个中心各有独立的 Keystone：各中心的组、项目和用户同名",
            ),
            Text(
                "provide an OpenStack whose login does not depend on the other site",
                "请提供不依赖其他中心即可登录的 OpenStack",
            ),
            Text("keep only one of these sites in the topology", "在拓扑中只保留其中一个中心"),
        )


def _check_region(entry: str, login: KeystoneLogin) -> Iterator[PreflightFinding]:
    if len(login.regions) > 1 and login.region not in login.regions:
        observed = ", ".join(login.regions)
        yield failed(
            Text(f"the site's Keystone serves several regions: {observed}", f"其 Keystone 服务于多个区域：{observed}"),
            Text("a region_name that selects this site's region", "本中心所在的区域"),
            fix=Text(
                f"clouds.yaml, {entry}: region_name: {login.regions[0]}",
                f"clouds.yaml 的 {entry}：region_name: {login.regions[0]}",
            ),
        )


def _check_api_versions(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    versions = require_fact(facts.services)
    for kind, minimum in MIN_API_VERSIONS.items():
        service = versions.get(kind)
        if service is None and kind == VOLUME_SERVICE and not needs.volumes_gb:
            continue  # Cinder is not needed without volumes
        requirement = Text(
            f"{kind} {_format_version(minimum)} or newer", f"{kind} {_format_version(minimum)} 或更新版本"
        )
        if service is None:
            yield _missing_service_finding(needs, kind, requirement)
        elif isinstance(service, GovcloudError):
            yield PreflightFinding(_judge_error(service), service.what, fix=service.fix)
        elif (actual := _comparable_version(service, minimum)) < minimum:
            observed = Text(
                f"the {kind} API version is {_format_version(actual)}", f"{kind} 版本为 {_format_version(actual)}"
            )
            yield failed(
                observed,
                requirement,
                Text("upgrade OpenStack to Train or later", "请把 OpenStack 升级到 Train 或更新的版本"),
            )


def _missing_service_finding(needs: SiteRequirements, kind: str, requirement: Text) -> PreflightFinding:
    observed = Text(f"the service catalog has no {kind} endpoint", f"服务目录中没有 {kind}")
    if kind == VOLUME_SERVICE:
        size = needs.volumes_gb
        requirement = Text(f"{requirement.en}, for {size} GiB of volumes", f"{requirement.zh}，用于 {size} GiB 数据卷")
    return failed(
        observed,
        requirement,
        Text(f"install the {kind} service, or add it to the catalog", f"请安装该服务，或将其加入服务目录：{kind}"),
        NO_VOLUMES_FIX if kind == VOLUME_SERVICE else NOTHING,
    )


def _comparable_version(service: ApiVersion, minimum: tuple[int, ...]) -> tuple[int, ...]:
    """Return the version to compare with `minimum`: the microversion if `minimum` is one, else the major version."""
    return service.micro or service.version if len(minimum) > 1 else service.version


def _format_version(version: tuple[int, ...]) -> str:
    return ".".join(str(part) for part in version)


def _check_roles(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    observed = _lower_names(require_fact(facts.roles))
    for role, name in needs.roles.items():
        if name.lower() in observed:
            continue
        actual = ", ".join(sorted(observed))
        substitute = next(
            (candidate for candidate in (role, *SUBSTITUTE_ROLES.get(role, ())) if candidate in observed), ""
        )
        fix = Text(f"{needs.key}.roles: {{{role}: {substitute}}}", f"{needs.key}.roles: {{{role}: {substitute}}}")
        request = f"openstack role create {name}"
        if role == "manager":
            request += f" && {_format_implication_command(needs)}"
        yield failed(
            Text(f"Keystone has no role {name}; existing roles: {actual}", f"没有角色 {name}；现有 {actual}"),
            ROLE_PURPOSES[role],
            Text(request, request),
            fix if substitute else NOTHING,
        )
    if not require_fact(facts.has_domain):
        domain = needs.declared.domain
        yield failed(
            Text(f"Keystone has no domain {domain}", f"Keystone 没有域 {domain}"),
            Text("a domain for the cloud's projects, groups and accounts", "存放本云项目、用户组和账号的域"),
            Text(f"openstack domain create {domain}", f"openstack domain create {domain}"),
            Text(f"correct {needs.key}.domain", f"更正 {needs.key}.domain"),
        )
    implied = {role.lower(): _lower_names(others) for role, others in require_fact(facts.implied_roles).items()}
    for finding in _check_role_rights(needs, observed, implied):
        yield replace(finding, stops_deploy=False)


def _lower_names(roles: frozenset[str]) -> frozenset[str]:
    """Return role names in lower case, because Keystone and the services' policies compare them without case."""
    return frozenset(role.lower() for role in roles)


def _check_role_rights(
    needs: SiteRequirements, existing: frozenset[str], implied: Mapping[str, frozenset[str]]
) -> Iterator[PreflightFinding]:
    """Check that the operators' role has a member's rights, and that the supervisors' role does not."""
    manager, member, reader = (needs.roles[role].lower() for role in ("manager", "member", "reader"))
    # A role of another name has the rights that the site's own policy gives it, which no API shows.
    if manager == "manager" and manager in existing and member not in _expand_role(manager, implied):
        request, fix = _format_implication_command(needs), f"{needs.key}.roles: {{manager: {member}}}"
        yield failed(
            Text(f"the role {manager} does not imply {member}", f"角色 {manager} 未隐含 {member}"),
            Text("a role with which operators can see and stop servers", "能让运维方查看和停止服务器的角色"),
            Text(request, request),
            Text(fix, fix),
        )
    if needs.cloud.duties.supervise and (writing := _expand_role(reader, implied) & {member, "member", ADMIN}):
        names = ", ".join(sorted(writing))
        yield failed(
            Text(
                f"the supervisors' read-only role {reader} has the rights of {names}",
                f"监管方的只读角色 {reader} 具有 {names} 的权限",
            ),
            ROLE_PURPOSES["reader"],
            fix=Text(
                f"set {needs.key}.roles.reader to a role that cannot write",
                f"将 {needs.key}.roles.reader 设为无写权限的角色",
            ),
        )


def _expand_role(role: str, implied: Mapping[str, frozenset[str]]) -> set[str]:
    """Return a role and all roles that it implies, directly or through others."""
    found = {role}
    while more := {name for known in found for name in implied.get(known, ())} - found:
        found |= more
    return found


def _format_implication_command(needs: SiteRequirements) -> str:
    return f"openstack implied role create {needs.roles['manager']} --implied-role {needs.roles['member']}"


LOGIN_CHECKS = (
    PreflightCheck(
        "P01",
        Text("login", "登录"),
        Text(
            "A clouds.yaml entry for an account with the admin role in a project,"
            " and a Keystone that no other site shares.",
            "clouds.yaml 中的一个在项目中具有 admin 角色的账户；中心有自己的 Keystone。",
        ),
        _check_login,
        reads=("login",),
        quick=True,
    ),
    PreflightCheck(
        "P02",
        Text("services", "服务"),
        Text(
            "OpenStack Train or later: Keystone v3, Nova (2.79 or newer), Neutron, Glance v2;"
            " Cinder v3 where servers have volumes.",
            "OpenStack Train 或更新的版本：Keystone v3、Nova（2.79 或更新）、Neutron、Glance v2；"
            "有数据卷时需要 Cinder v3。",
        ),
        _check_api_versions,
        reads=("services",),
        quick=True,
    ),
    PreflightCheck(
        "P03",
        Text("roles", "角色"),
        Text(
            "The Keystone roles reader, member and manager (or those set in `sites.*.roles`), with manager"
            " implying member; and the Keystone domain set in `sites.*.domain`.",
            "Keystone 角色 reader、member、manager（或 `sites.*.roles` 指定的角色），"
            "其中 manager 隐含 member；以及 `sites.*.domain` 指定的 Keystone 域。",
        ),
        _check_roles,
        reads=("roles", "has_domain", "implied_roles"),
        applies=lambda needs: bool(needs.pending),
        quick=True,
    ),
)
