"""How long the hosts' software gets security fixes."""

from collections.abc import Mapping
from datetime import date
from typing import NamedTuple

from govcloud.text import Text
from topology.model.releases import Suite


class Lifetime(NamedTuple):
    """The dates on which a product's full support ends, and its last security fixes.

    `dropped` names the packages that get no fixes even before that, by the kind of service that runs them.
    """

    name: str
    full_support: date
    last_fixes: date
    fix: Text = Text("upgrade govcloud to get a later version", "请升级 govcloud 以获得更新的版本")
    dropped: Mapping[str, str] = {}


# The dates are from endoflife.date (January 2027), and `dropped` is from debian-security-support 2026.06.30.
DEBIAN: dict[Suite, Lifetime] = {
    "bookworm": Lifetime(
        "Debian 12",
        date(2026, 7, 11),
        date(2028, 6, 30),
        Text(
            "move these services to Debian 13; see docs/runbooks/maintenance.md#end-of-life",
            "请将这些服务迁移到 Debian 13；参见 docs/zh/maintenance.md#支持期限",
        ),
        {"dns": "PowerDNS 4.7"},
    ),
    "trixie": Lifetime("Debian 13", date(2028, 8, 9), date(2030, 6, 30)),
}
