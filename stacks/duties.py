"""Maps the duties that an organization can have, supervise (管), operate (运) and use (用), to Keystone roles."""

from dataclasses import dataclass

from topology.model import Cloud, DutyName, RoleName, Site


@dataclass(frozen=True)
class DutyRole:
    """The Keystone role granted for a duty (supervise, operate or use).

    Only Keystone's default roles are used, because every OpenStack service's policy already defines them.
    """

    duty: DutyName
    role: RoleName
    reason: str


DUTY_ROLES = (
    DutyRole(
        "supervise",
        "reader",
        "the supervising office can see every department (once the preflight check P12 has passed)",
    ),
    DutyRole("operate", "manager", "the provider operates the departments' servers: it stops, starts and resizes them"),
    DutyRole("use", "member", "the department's staff use the resources allocated to it"),
)
BUILDER_ROLE: RoleName = "member"
"""The role of the account that deploys a department, needed to create servers, volumes and ports in its project."""


def role_for_duty(duty: DutyName, site: Site) -> str:
    """Return the site's Keystone role name for a duty (supervise, operate or use). Two duties may share a role."""
    return site_role_name(site, next(row.role for row in DUTY_ROLES if row.duty == duty))


def site_role_name(site: Site, role: RoleName) -> str:
    """Return the site's own name for a standard Keystone role such as `member`."""
    return site.roles.get(role, role)


def site_role_names(site: Site) -> tuple[str, ...]:
    """Return the distinct names of all roles that govcloud assigns at a site."""
    return tuple(sorted({site_role_name(site, role) for role in (*(row.role for row in DUTY_ROLES), BUILDER_ROLE)}))


def party_group(cloud: str, duty: DutyName, party: str) -> str:
    """Return the Keystone group name of an organization (`party`) with a cloud-wide duty, such as supervising."""
    return f"{cloud}-{duty}-{party}"


def party_groups(cloud: Cloud, duty: DutyName) -> tuple[str, ...]:
    """Return the Keystone group names of all organizations that have this cloud-wide duty, such as supervising."""
    parties = {"supervise": cloud.duties.supervise, "operate": cloud.duties.operate, "use": cloud.duties.use}[duty]
    return tuple(party_group(cloud.name, duty, party) for party in sorted(parties))
