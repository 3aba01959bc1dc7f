"""Finds weakened supervision, safety rules, preflight checks, alerts and audit logs."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, pair_entries
from topology.changes.rules import WEAKER_MONITORING, WEAKER_OVERSIGHT
from topology.kinds.monitoring import is_alerting
from topology.model import Service, Site, Supervisor

ROLES_BY_POWER = ("reader", "member", "manager", "admin")
AUDIT_PARAMETERS = ("log_connections", "log_disconnections")
_TRUE_VALUES = frozenset({"on", "true", "yes", "1"})


def find_weaker_oversight(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each supervisor, safety rule, preflight check, alert or audit log that a change weakens."""
    before, after = change.before, change.after
    was, now = before.rules.min_active_sites, after.rules.min_active_sites
    if now < was:
        message = Text(
            f"the minimum number of active sites that a plan must keep falls to {now} from {was}",
            f"计划须保有的生产中心数由 {was} 降为 {now}",
        )
        yield Harm(WEAKER_OVERSIGHT, ("rules", "min_active_sites"), message)
    # Parties that only use the cloud have no cloud-wide group.
    for duty in ("supervise", "operate"):
        for name in (name for name in getattr(before.duties, duty) if name not in getattr(after.duties, duty)):
            message = Text(
                f"{name} loses the duty to {duty}, and its Keystone group is deleted with all memberships",
                f"{name} 不再承担 {duty} 职责，其 Keystone 组连同成员关系将被删除",
            )
            yield Harm(WEAKER_OVERSIGHT, ("duties", duty, name), message)
    for name, old_party, new_party in pair_entries(before.duties.supervise, after.duties.supervise):
        yield from _find_weaker_supervisor(name, old_party, new_party)
    for name, old_site, new_site in change.pair_sites():
        yield from _find_weaker_site_controls(name, old_site, new_site)
    for name, old_service, new_service in change.pair_services():
        yield from _find_weaker_monitoring(name, old_service, new_service)


def _find_weaker_supervisor(name: str, old: Supervisor, new: Supervisor) -> Iterator[Harm]:
    was, now = ({key.split()[1] for key in party.keys} for party in (old, new))
    if was and not was & now:
        message = Text(
            f"all keys with which the supervisor {name} signs the approvers list are removed",
            f"{name} 用于签署审批人名单的密钥均未保留",
        )
        advice = Text(
            "to rotate a key, add the new one first, and remove the old one in a later change",
            "轮换密钥时请先添加新密钥，再在之后的变更中移除旧密钥",
        )
        yield Harm(WEAKER_OVERSIGHT, ("duties", "supervise", name, "keys"), message, advice)
    if old.evidence and old.evidence != new.evidence:
        message = Text(
            f"{name} no longer receives drill evidence at its previous location",
            f"{name} 将不再在原位置收到演练证据",
        )
        yield Harm(WEAKER_OVERSIGHT, ("duties", "supervise", name, "evidence"), message)


def _find_weaker_site_controls(name: str, old: Site, new: Site) -> Iterator[Harm]:
    for check in (check for check in new.waived_checks if check not in old.waived_checks):
        reason = new.waived_checks[check]
        message = Text(
            f"the preflight check {check} is waived at {name}: {reason}",
            f"{name} 的部署前检查 {check} 被豁免：{reason}",
        )
        yield Harm(WEAKER_OVERSIGHT, ("sites", name, "waived_checks"), message)
    for role, now in new.roles.items():
        was = old.roles.get(role, role)
        if _rank_role(now, role) > _rank_role(was, role):
            message = Text(
                f"at {name}, users who should have the Keystone role {role} get the more powerful role {now}",
                f"在 {name}，应为 {role} 角色的用户将获得权限更大的 {now} 角色",
            )
            yield Harm(WEAKER_OVERSIGHT, ("sites", name, "roles", role), message)


def _rank_role(name: str, standard: str) -> int:
    """Return a Keystone role's privilege rank, judged by its name; an unknown name ranks as the role `standard`."""
    ranks = (rank for rank, word in enumerate(ROLES_BY_POWER) if word in name.lower())
    return min(ranks, default=ROLES_BY_POWER.index(standard))


def _find_weaker_monitoring(name: str, old: Service, new: Service) -> Iterator[Harm]:
    if is_alerting(old) and not is_alerting(new):
        message = Text(f"the alerts of {name} are no longer sent to anyone", f"{name} 的告警将不再发送给任何人")
        yield Harm(WEAKER_MONITORING, ("services", name, "webhook" if old.webhook else "receivers"), message)
    elif is_alerting(old, "warning") and not is_alerting(new, "warning"):
        message = Text(f"the warnings of {name} are no longer sent to anyone", f"{name} 的警告将不再发送给任何人")
        yield Harm(WEAKER_MONITORING, ("services", name, "receivers"), message)
    elif old.webhook and new.webhook and old.webhook.startswith("https:") and new.webhook.startswith("http:"):
        message = Text(f"the alerts of {name} are sent unencrypted", f"{name} 的告警将以明文发送")
        yield Harm(WEAKER_MONITORING, ("services", name, "webhook"), message)
    if old.audit and not new.audit:
        message = Text(f"the audit trail of {name} is turned off", f"{name} 的审计记录将被关闭")
        yield Harm(WEAKER_MONITORING, ("services", name, "audit"), message)
    for key in AUDIT_PARAMETERS:
        was, now = (service.parameters.get(key, "").lower() in _TRUE_VALUES for service in (old, new))
        if was and not now:
            message = Text(f"{key} is turned off for {name}", f"{name} 的 {key} 将被关闭")
            yield Harm(WEAKER_MONITORING, ("services", name, "parameters", key), message)
