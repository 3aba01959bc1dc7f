"""Review rules for operator access and oversight: management networks, logins, roles, keys and drill evidence."""

import re
from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.application_traffic import get_service_zone
from topology.diagnostics.rules import Path, Problem
from topology.review.acceptance import MAX_ACCEPTANCE_YEARS
from topology.review.capacity import is_nearly_private
from topology.review.context import ReviewContext, warning_rule
from topology.review.hosts import is_internet_range

MIN_MANAGEMENT_PREFIX, MIN_PUBLIC_MANAGEMENT_PREFIX = 16, 24
MAX_GROUP_NAME = 64
"""The length of the column in which Keystone stores a group's name."""
MIN_RSA_KEY_CHARACTERS = 372
"""The length in Base64 of an OpenSSH RSA key of 2,048 bits."""
_ROLE_RANKS = {"reader": 0, "member": 1, "_member_": 1, "manager": 2, "admin": 3, "administrator": 3}
_VOLATILE_EVIDENCE = re.compile(r"file://(?:localhost)?/+(?:tmp|var/tmp|dev|run|root|home)(?:/|$)")


def _find_wide_management(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    networks = {("sites", name, "access", "management"): site.access.management for name, site in cloud.sites.items()}
    for path, network in ((("management",), cloud.management), *networks.items()):
        if network is None:
            continue
        least = MIN_PUBLIC_MANAGEMENT_PREFIX if is_internet_range(network) else MIN_MANAGEMENT_PREFIX
        if network.prefixlen < least:
            message = Text(
                f"all {network.num_addresses:,} addresses of {network} may reach SSH and the databases",
                f"{network} 的全部 {network.num_addresses:,} 个地址都可访问 SSH 与数据库",
            )
            fix = Text(
                f"name only the operators' network or the jump hosts, at most a /{least}",
                f"请只填写运维网或跳板机的网段，不大于 /{least}",
            )
            yield Problem(path, message, fix)


def _find_floating_access_across_subnets(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    subnets = {
        (site, service.department, get_service_zone(cloud, name))
        for name, service in cloud.services.items()
        for site, count in service.placement.items()
        if count
    }
    message = Text(
        "service hosts would connect to other subnets from their floating IPs, which those hosts do not admit",
        "服务主机将以浮动地址连接其他子网，而对方主机不接受这些地址",
    )
    fix = Text("use a jump host instead: access: {jump: [USER@HOST]}", "请改用跳板机：access: {jump: [USER@HOST]}")
    for site in sorted({site for site, _, _ in subnets}):
        if cloud.sites[site].access.floating and len(subnets) > 1:
            yield Problem(("sites", site, "access", "floating"), message, fix)


def _find_root_logins(context: ReviewContext) -> Iterator[Problem]:
    paths: list[Path] = [("images", name, "user") for name, one in context.cloud.images.items() if one.user == "root"]
    for name, site in context.cloud.sites.items():
        jumps = enumerate(site.access.jump)
        paths += [("sites", name, "access", "jump", index) for index, jump in jumps if jump.startswith("root@")]
    message = Text("operators would log in as root over SSH", "运维人员将以 root 身份通过 SSH 登录")
    fix = Text("name an account without privileges, such as ops", "请填写普通账户，如 ops")
    yield from (Problem(path, message, fix) for path in paths)


def _find_escalated_roles(context: ReviewContext) -> Iterator[Problem]:
    for name, site in context.cloud.sites.items():
        for role, given in site.roles.items():
            rank = _ROLE_RANKS.get(re.split(r"(?<=\w)[ _-](?=\w)", given.lower())[-1], 0)
            is_shared = role == "reader" and given in {site.roles.get("member"), site.roles.get("manager")}
            # Sites may give their own manager role a name such as project-admin.
            is_own_manager = role == "manager" and given.lower() not in _ROLE_RANKS
            if (rank > _ROLE_RANKS[role] and not is_own_manager) or is_shared:
                message = Text(
                    f"users who should have the Keystone role {role} get the more powerful role {given}",
                    f"本应只有 {role} 角色的人员将获得权限更大的角色 {given}",
                )
                fix = Text(
                    f"name a role with no more rights than {role}; the site's team can create one",
                    f"请填写权限不超过 {role} 的角色；可请该中心的管理员创建",
                )
                yield Problem(("sites", name, "roles", role), message, fix)


def _find_weak_keys(context: ReviewContext) -> Iterator[Problem]:
    for name, supervisor in context.cloud.duties.supervise.items():
        for index, key in enumerate(supervisor.keys):
            kind, blob, *_ = key.split()
            if kind == "ssh-dss" or (kind == "ssh-rsa" and len(blob) < MIN_RSA_KEY_CHARACTERS):
                message = Text(
                    "this key is DSA or shorter than 2,048 bits, so its signatures could be forged",
                    "该公钥为 DSA 或短于 2,048 位，其签名可能被伪造",
                )
                fix = Text("create a key with `ssh-keygen -t ed25519`", "请用 `ssh-keygen -t ed25519` 生成新密钥")
                yield Problem(("duties", "supervise", name, "keys", index), message, fix)


def _find_volatile_evidence(context: ReviewContext) -> Iterator[Problem]:
    for name, supervisor in context.cloud.duties.supervise.items():
        if _VOLATILE_EVIDENCE.match(supervisor.evidence or ""):
            message = Text(
                "the drill evidence is stored in a temporary or personal folder, which operators can change or lose",
                "证据存放在临时目录或个人目录，运维人员可以改动或丢失",
            )
            fix = Text(
                "name append-only storage that the supervisor controls (docs/reference/drills.md)",
                "请填写由监督单位掌管、只能追加的存储（见 docs/reference/drills.md）",
            )
            yield Problem(("duties", "supervise", name, "evidence"), message, fix)


def _find_unlimited_drift(context: ReviewContext) -> Iterator[Problem]:
    for index, one in enumerate(context.cloud.accepted_drift):
        if one.until.year > context.now.year + MAX_ACCEPTANCE_YEARS:
            message = Text(
                f"this drift is tolerated until {one.until}, which is too far in the future",
                f"该资源被允许保留至 {one.until}，期限过于遥远",
            )
            fix = Text(f"set a date within {MAX_ACCEPTANCE_YEARS} years", f"请填写 {MAX_ACCEPTANCE_YEARS} 年之内的日期")
            yield Problem(("accepted_drift", index, "until"), message, fix)
        elif not one.reason.say("en").strip():
            message = Text("this resource is tolerated without a reason", "保留该资源但未说明理由")
            yield Problem(
                ("accepted_drift", index, "reason"), message, Text("write reason: {en: ...}", "请写 reason: {zh: ...}")
            )


def _find_long_group_names(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    for duty, parties in (("supervise", cloud.duties.supervise), ("operate", cloud.duties.operate)):
        for name in parties:
            group = f"{cloud.name}-{duty}-{name}"
            if (excess := len(group) - MAX_GROUP_NAME) > 0:
                message = Text(
                    f"Keystone would refuse the group {group}, because its name has {len(group)} characters",
                    f"用户组 {group} 的名称有 {len(group)} 个字符，Keystone 将拒绝创建",
                )
                fix = Text(
                    f"shorten the organisation's name to {len(name) - excess} characters",
                    f"请将该单位的名称缩短到 {len(name) - excess} 个字符",
                )
                yield Problem(("duties", duty, name), message, fix)


def _find_public_tenant_ranges(context: ReviewContext) -> Iterator[Problem]:
    for name, zone in context.cloud.zones.items():
        # Rule T549 reports the ranges that were probably mistaken for private ones.
        if zone.kind == "tenant" and zone.cidr and is_internet_range(zone.cidr) and not is_nearly_private(zone.cidr):
            message = Text(
                f"{zone.cidr} is an internet range, so ingress rules for this zone would also admit internet hosts",
                f"{zone.cidr} 是互联网地址，针对该网络区的规则也会放行其真正的持有者",
            )
            fix = Text(
                "use a part of 10.0.0.0/8; if the range is assigned to this cloud, list this warning under `accepted`",
                "请使用 10.0.0.0/8 中的网段；若该网段确已分配给本云，请在 `accepted` 中注明",
            )
            yield Problem(("zones", name, "cidr"), message, fix)


ACCESS_REVIEWS = (
    warning_rule(
        "T811",
        "A management network is at most a /16, or a /24 of internet addresses: it reaches SSH on every server.",
        "运维网可通过 SSH 访问所有服务器，因此不大于 /16；使用互联网地址时不大于 /24。",
        _find_wide_management,
    ),
    warning_rule(
        "T812",
        "Operators do not log in as root, because a shared account with all rights cannot be audited.",
        "不得以 root 登录：拥有全部权限的共用账户无法审计。",
        _find_root_logins,
    ),
    warning_rule(
        "T813",
        "`roles` does not give a duty more rights than its standard role; a supervisor must not be able to write.",
        "`roles` 不得使某项职责获得超出其标准角色的权限；监督单位不得有写权限。",
        _find_escalated_roles,
    ),
    warning_rule(
        "T814",
        "A supervisor's keys are strong, because they decide who may approve data loss.",
        "监督单位的密钥决定谁可批准数据丢失，因此须有足够强度。",
        _find_weak_keys,
    ),
    warning_rule(
        "T815",
        "Drill evidence is kept where operators cannot remove it.",
        "演练证据须存放在运维人员无法删除的位置。",
        _find_volatile_evidence,
    ),
    warning_rule(
        "T816",
        f"Manual drift is tolerated for a reason and for at most {MAX_ACCEPTANCE_YEARS} years.",
        f"保留手工添加项须有理由，且至多 {MAX_ACCEPTANCE_YEARS} 年。",
        _find_unlimited_drift,
    ),
    warning_rule(
        "T817",
        f"The Keystone group of an organisation, CLOUD-DUTY-NAME, has at most {MAX_GROUP_NAME} characters.",
        f"单位的 Keystone 用户组命名为 云-职责-名称，至多 {MAX_GROUP_NAME} 个字符。",
        _find_long_group_names,
    ),
    warning_rule(
        "T818",
        "Servers use private addresses, or those of the national e-government extranet.",
        "服务器使用私有地址，或国家电子政务外网的地址。",
        _find_public_tenant_ranges,
    ),
    warning_rule(
        "T819",
        "Operators use floating IPs to reach service hosts only if all these hosts share one subnet.",
        "仅当全部服务主机位于同一子网时，才可通过浮动地址访问它们。",
        _find_floating_access_across_subnets,
    ),
)
