"""Checks of the way in to a site's OpenStack: entry, services, roles."""

from __future__ import annotations

from collections.abc import Iterator

from govcloud.errors import GovcloudError, SiteUnreachable
from govcloud.text import NOTHING, Text
from health.preflight.check import Check, Remark, failed, passed
from health.preflight.facts import Facts, Login, Service, known
from health.preflight.needs import Needs
from health.verdicts import Verdict

ADMIN = "admin"
VOLUMES = "block-storage"
LEAST: dict[str, tuple[int, ...]] = {
    "identity": (3,),
    "network": (2,),
    "image": (2,),
    "compute": (2, 64),
    VOLUMES: (3,),
}
"""The oldest version that serves; Nova's is a microversion, as server groups are made with it."""
DUTIES = {
    "manager": Text("who operates: runs the servers of departments", "运：管理各部门的服务器"),
    "member": Text("who uses: builds in a department's project", "用：在部门项目内创建资源"),
    "reader": Text("who supervises: sees everything, changes nothing", "管：只能查看"),
}

INSTEAD = {"manager": ("member",)}
"""Roles that do for another where Keystone lacks it."""
WITHOUT_VOLUMES = Text("volume_gb: 0 where no volume is needed", "不需要数据卷之处写 volume_gb: 0")


def _entry(needs: Needs, facts: Facts) -> Iterator[Remark]:
    needed = Text("an administrator's token", "管理员令牌")
    if isinstance(facts.login, GovcloudError):
        verdict = Verdict.UNKNOWN if isinstance(facts.login, SiteUnreachable) else Verdict.FAIL
        yield Remark(verdict, facts.login.what, needed, fix=facts.login.fix)
        return
    login, entry = facts.login, needs.declared.openstack
    yield passed(Text(f"{login.seconds:.1f} s", f"{login.seconds:.1f} 秒"))
    if ADMIN not in login.roles:
        has = ", ".join(sorted(login.roles)) or "-"
        yield failed(
            Text(f"the account of {entry} has the role {has}", f"条目 {entry} 的账户角色为 {has}"),
            Text("the role admin: projects, quotas, flavors and routers are made with it", "admin 角色"),
            Text("give the account the role admin", "请授予该账户 admin 角色"),
        )
    yield from _region(entry, login)
    if facts.twins:
        names = ", ".join(site for site in needs.cloud.sites if site in {needs.site, *facts.twins})
        yield failed(
            Text(f"{names} are regions of one Keystone", f"{names} 是同一 Keystone 的多个区域"),
            Text(
                "a Keystone for each site: their groups, projects and users have the same names",
                "每个中心各有独立的 Keystone：各中心的组、项目和用户同名",
            ),
            Text("an OpenStack that is entered without the other site", "请提供不依赖其他中心即可登录的 OpenStack"),
            Text("keep one of them in the topology", "在拓扑中只保留其中一个中心"),
        )


def _region(entry: str, login: Login) -> Iterator[Remark]:
    if len(login.regions) > 1 and login.region not in login.regions:
        there = ", ".join(login.regions)
        yield failed(
            Text(f"its Keystone serves the regions {there}", f"其 Keystone 服务于多个区域：{there}"),
            Text("the region of this site", "本中心所在的区域"),
            fix=Text(
                f"clouds.yaml, {entry}: region_name: {login.regions[0]}",
                f"clouds.yaml 的 {entry}：region_name: {login.regions[0]}",
            ),
        )


def _services(needs: Needs, facts: Facts) -> Iterator[Remark]:
    found = known(facts.services)
    for kind, least in LEAST.items():
        service = found.get(kind)
        if service is None and kind == VOLUMES and not needs.volumes_gb:
            continue  # nothing there could be used
        wanted = Text(f"{kind} {_dotted(least)} or newer", f"{kind} {_dotted(least)} 或更新版本")
        if service is None:
            yield _missing(needs, kind, wanted)
        elif isinstance(service, GovcloudError):
            verdict = Verdict.UNKNOWN if isinstance(service, SiteUnreachable) else Verdict.FAIL
            yield Remark(verdict, service.what, fix=service.fix)
        elif (has := _version(service, least)) < least:
            there = Text(f"{kind} is {_dotted(has)}", f"{kind} 版本为 {_dotted(has)}")
            yield failed(there, wanted, Text("a newer OpenStack", "请升级 OpenStack"))


def _missing(needs: Needs, kind: str, wanted: Text) -> Remark:
    there = Text(f"the catalogue has no {kind}", f"服务目录中没有 {kind}")
    if kind == VOLUMES:
        size = needs.volumes_gb
        wanted = Text(f"{wanted.en}, for {size} GiB of volumes", f"{wanted.zh}，用于 {size} GiB 数据卷")
    return failed(
        there,
        wanted,
        Text(f"install it, or add it to the catalogue: {kind}", f"请安装该服务，或将其加入服务目录：{kind}"),
        WITHOUT_VOLUMES if kind == VOLUMES else NOTHING,
    )


def _version(service: Service, least: tuple[int, ...]) -> tuple[int, ...]:
    """Return the microversion where one is asked for."""
    return service.micro or service.version if len(least) > 1 else service.version


def _dotted(version: tuple[int, ...]) -> str:
    return ".".join(str(part) for part in version)


def _roles(needs: Needs, facts: Facts) -> Iterator[Remark]:
    there = known(facts.roles)
    for role, name in needs.roles.items():
        if name in there:
            continue
        has = ", ".join(sorted(there))
        instead = next((one for one in (role, *INSTEAD.get(role, ())) if one in there), "")
        fix = Text(f"{needs.key}.roles: {{{role}: {instead}}}", f"{needs.key}.roles: {{{role}: {instead}}}")
        yield failed(
            Text(f"there is no role {name}; there are {has}", f"没有角色 {name}；现有 {has}"),
            DUTIES[role],
            Text(f"openstack role create {name}", f"openstack role create {name}"),
            fix if instead else NOTHING,
        )


ENTRY_CHECKS = (
    Check(
        "P01",
        Text("entry", "登录"),
        Text(
            "An account with the role admin, by an entry of clouds.yaml; a Keystone of the site's own.",
            "clouds.yaml 中的一个具有 admin 角色的账户；中心有自己的 Keystone。",
        ),
        _entry,
        reads=("login",),
        quick=True,
    ),
    Check(
        "P02",
        Text("services", "服务"),
        Text(
            "Keystone v3, Nova (2.64 or newer), Neutron, Glance v2; Cinder v3 where servers have volumes.",
            "Keystone v3、Nova(2.64 或更新)、Neutron、Glance v2；有数据卷时需要 Cinder v3。",
        ),
        _services,
        reads=("services",),
        quick=True,
    ),
    Check(
        "P03",
        Text("roles", "角色"),
        Text(
            "A role for each duty: reader, member and manager, or others that `sites.*.roles` names.",
            "每项职责一个角色：reader、member、manager，或 `sites.*.roles` 指定的其他角色。",
        ),
        _roles,
        reads=("roles",),
        applies=lambda needs: bool(needs.open),
        quick=True,
    ),
)
