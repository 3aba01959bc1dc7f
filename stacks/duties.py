"""Maps the duties supervise (管), operate (运) and use (用) to Keystone roles and groups."""

from __future__ import annotations

from dataclasses import dataclass

from topology.model import Cloud, DutyName, RoleName, Site


@dataclass(frozen=True)
class DutyRole:
    """The Keystone role for a duty. It is one of the default roles, which every service's policy already defines."""

    duty: DutyName
    role: RoleName
    reason: str


DUTY_ROLES = (
    DutyRole("supervise", "reader", "the supervising office has read-only access to every department"),
    DutyRole("operate", "manager", "the provider operates the departments' servers: it moves, stops and repairs them"),
    DutyRole("use", "member", "the department's staff use the resources allocated to it"),
)
BUILDER_ROLE: RoleName = "member"
"""The role that a department's builder account needs to create servers, volumes and ports in its project."""


def role_for_duty(duty: DutyName, site: Site) -> str:
    """Return the name of a duty's role in the site's Keystone. Two duties may map to the same role."""
    return site_role_name(site, next(row.role for row in DUTY_ROLES if row.duty == duty))


def site_role_name(site: Site, role: RoleName) -> str:
    """Return the name that a role has in the site's Keystone."""
    return site.roles.get(role, role)


def site_role_names(site: Site) -> tuple[str, ...]:
    """Return the distinct names of all roles that govcloud assigns at a site."""
    return tuple(sorted({site_role_name(site, role) for role in (*(row.role for row in DUTY_ROLES), BUILDER_ROLE)}))


def party_group(cloud: str, duty: DutyName, party: str) -> str:
    """Return the name of the identity group of a party that holds a duty over all departments of a cloud."""
    return f"{cloud}-{duty}-{party}"


def party_groups(cloud: Cloud, duty: DutyName) -> tuple[str, ...]:
    """Return the groups of all parties that hold the duty."""
    parties = {"supervise": cloud.duties.supervise, "operate": cloud.duties.operate, "use": cloud.duties.use}[duty]
    return tuple(party_group(cloud.name, duty, party) for party in sorted(parties))
