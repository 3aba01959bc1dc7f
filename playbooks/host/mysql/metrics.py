"""Writes a MySQL member's metrics for the node exporter."""

from __future__ import annotations

import shutil
import time
from collections.abc import Iterator, Mapping

from playbooks.host.files import replace_text
from playbooks.host.metrics import format_sample
from playbooks.host.mysql.accounts import DatabaseSize
from playbooks.host.mysql.diverged import measure_needed_space
from playbooks.host.mysql.group import ONLINE, MemberStatus
from playbooks.host.mysql.settings import HOME, Settings
from playbooks.host.paths import METRICS_FOLDER


def write_metrics(own: MemberStatus, settings: Settings, sizes: Mapping[str, DatabaseSize]) -> None:
    replace_text(METRICS_FOLDER / "govcloud_mysql.prom", "".join(_list_lines(own, settings, sizes)))


def _list_lines(own: MemberStatus, settings: Settings, sizes: Mapping[str, DatabaseSize]) -> Iterator[str]:
    values = {
        "agent_timestamp_seconds": time.time(),
        "online": own.state == ONLINE,
        "serving": own.is_serving,
        "lag_seconds": own.lag_s,
        "unconfirmed_seconds": own.unconfirmed_s,
        "unwritable_tables": len(own.unwritable),
        "saved_transactions": sum(one["transactions"] for one in own.saved),
    }
    if settings.backup:
        values["backup_timestamp_seconds"] = own.backup.get("until", 0)
        values["backup_copy_timestamp_seconds"] = own.backup.get("base", 0)
    yield from (format_sample(f"govcloud_mysql_{name}", f"{float(value):.0f}") for name, value in values.items())
    for one in own.saved:
        yield format_sample("govcloud_diverged_transactions", one["transactions"], path=one["path"])
    for one in own.overuses:
        labels = {key: one[key] for key in ("owner", "resource", "action")}
        yield format_sample("govcloud_mysql_overuse_timestamp_seconds", round(one["at"]), **labels)
    yield format_sample("govcloud_diverged_space_needed_bytes", measure_needed_space())
    yield format_sample("govcloud_diverged_space_free_bytes", shutil.disk_usage(HOME).free)
    for index, name in enumerate(("size_bytes", "limit_bytes", "over_limit")):
        for database, size in sizes.items():
            if (value := size[index]) is not None:
                yield format_sample(f"govcloud_database_{name}", int(value), database=database)
