"""Suggests a site's optional settings from what the site's other users have."""

from collections.abc import Iterator

from govcloud.text import Text
from health.preflight.check import PreflightCheck, PreflightFinding, noted
from health.preflight.facts import SiteFacts, require_fact
from health.preflight.requirements import SiteRequirements


def _suggest_settings(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    found, site = require_fact(facts.conventions), needs.declared
    if len(found.volume_types) > 1 and not site.volume_type:
        names, key = ", ".join(found.volume_types), f"{needs.key}.volume_type"
        yield noted(
            Text(
                f"Cinder has the volume types {names}; to use another than its default, set {key}",
                f"Cinder 的云硬盘类型有 {names}；如不使用默认类型，请设置 {key}",
            )
        )
    if found.flavor_properties and not site.flavor_properties:
        pairs = ", ".join(f'"{name}": "{value}"' for name, value in found.flavor_properties)
        setting = f"{needs.key}.flavor_properties: {{{pairs}}}"
        yield noted(
            Text(
                f"the site's own flavors all have extra specs, which its hosts may require; consider {setting}",
                f"该中心自有的规格均带有附加属性，其计算节点可能要求这些属性；建议设置 {setting}",
            )
        )
    if found.dns_servers and not site.dns_servers:
        setting = f"{needs.key}.dns_servers: [{', '.join(found.dns_servers)}]"
        yield noted(
            Text(
                f"the site's subnets name resolvers; consider {setting}",
                f"该中心的子网指定了 DNS 服务器；建议设置 {setting}",
            )
        )


SETTINGS_CHECK = PreflightCheck(
    "P15",
    Text("site settings", "中心设置"),
    Text(
        "Nothing. It suggests `volume_type`, `flavor_properties` and `dns_servers` from the site's volume types,"
        " flavors and subnets.",
        "无要求。根据该中心的云硬盘类型、规格和子网，建议 `volume_type`、`flavor_properties` 和 `dns_servers` 的取值。",
    ),
    _suggest_settings,
    reads=("conventions",),
    applies=lambda needs: bool(needs.servers),
)
