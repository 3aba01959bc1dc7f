"""Checks that the sites, services and other targets that an operator names exist."""

from collections.abc import Collection

from govcloud.errors import WrongUsage
from govcloud.text import MAX_CHOICES, Text, abbreviate_names
from topology.model import Cloud


def require_known_target(cloud: Cloud, kind: str, name: str, known: Collection[str]) -> None:
    """Raise WrongUsage unless `name` is one of the cloud's targets of this kind, such as `service` or `link`."""
    if name not in known:
        names = abbreviate_names(known, MAX_CHOICES)
        raise WrongUsage(
            Text(f"unknown {kind}: {name}", f"没有名为 {name} 的 {kind}"),
            code="drill-target-unknown",
            where=cloud.name,
            fix=Text(f"choose one of: {names.en}", f"可选：{names.zh}"),
        )


def require_known_site(cloud: Cloud, site: str, where: str) -> None:
    """Raise WrongUsage for a site that the cloud does not have."""
    if site not in cloud.sites:
        names = ", ".join(cloud.sites)
        raise WrongUsage(
            Text(f"unknown site: {site}", f"没有名为 {site} 的数据中心"),
            code="site-unknown",
            where=where,
            fix=Text(f"choose one of: {names}", f"可选：{names}"),
        )
