"""Which databases must have every acknowledged write on disk at two sites."""

from topology.model import Cloud


def needs_second_site(cloud: Cloud, database: str) -> bool:
    """Return whether a database's commits always wait for a second site: the other active one, or else the DR site."""
    service = cloud.services[database]
    tier = cloud.tiers[service.tier] if service.tier else None
    return service.sync == "city" and tier is not None and (tier.strict is True or tier.rpo == 0)
