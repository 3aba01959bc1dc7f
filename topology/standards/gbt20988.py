"""GB/T 20988: the requirements of each disaster recovery level."""

from dataclasses import replace

from govcloud.text import Text
from topology.derived.backup_policy import DAILY_BACKUP_LEVEL
from topology.model.recovery_levels import (
    EDITION,
    PROVIDER_DOCS_SOURCE,
    REPRODUCED_TABLES_SOURCE,
    UNVERIFIED_SOURCE,
    StandardSource,
)
from topology.standards.criteria import has_daily_backup, has_no_data_loss, has_standby_servers, is_replicated
from topology.standards.requirement import RequirementTest, StandardRequirement


def _build_requirement(
    id_: str, level: int, text: Text, source: StandardSource, evaluate: RequirementTest | None = None
) -> StandardRequirement:
    return StandardRequirement(id_, level, text, EDITION, source, evaluate)


REQUIREMENTS = (
    replace(
        _build_requirement(
            "some-equipment",
            3,
            Text("some standby servers are ready at another site", "异地配备部分设备"),
            PROVIDER_DOCS_SOURCE,
            has_standby_servers,
        ),
        any_will_do=True,
    ),
    _build_requirement(
        "all-equipment",
        4,
        Text("all standby servers are ready at another site", "异地配备全部设备并就绪"),
        REPRODUCED_TABLES_SOURCE,
        has_standby_servers,
    ),
    _build_requirement(
        "people", 4, Text("support staff at the standby site", "灾难备份中心的技术支持人员"), REPRODUCED_TABLES_SOURCE
    ),
    _build_requirement(
        "plan",
        4,
        Text("a fully tested and rehearsed recovery plan", "经过完整测试和演练的预案"),
        REPRODUCED_TABLES_SOURCE,
    ),
    _build_requirement(
        "daily-backup",
        DAILY_BACKUP_LEVEL,
        Text("a complete backup each day, off site", "每天一次完全备份，场外存放"),
        REPRODUCED_TABLES_SOURCE,
        has_daily_backup,
    ),
    _build_requirement(
        "live-copy",
        5,
        Text("data is replicated to another site in real time", "数据实时复制到异地"),
        REPRODUCED_TABLES_SOURCE,
        is_replicated,
    ),
    _build_requirement("no-loss", 6, Text("no data is lost", "数据零丢失"), UNVERIFIED_SOURCE, has_no_data_loss),
)
