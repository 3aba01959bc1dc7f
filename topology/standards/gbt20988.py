"""GB/T 20988: the requirements of each disaster recovery level."""

from __future__ import annotations

from dataclasses import replace

from govcloud.text import Text
from topology.standards.recovery_levels import CLOUD, EDITION, QUOTED, TABLES
from topology.standards.requirement import Requirement, Show
from topology.standards.shown import is_copied, is_served, loses_nothing
from topology.standards.source import Source


def _asks(id_: str, level: int, text: Text, source: Source, show: Show | None = None) -> Requirement:
    return Requirement(id_, level, text, EDITION, source, show)


REQUIREMENTS = (
    replace(
        _asks("some-equipment", 3, Text("some servers stand ready elsewhere", "异地配备部分设备"), CLOUD, is_served),
        any_will_do=True,
    ),
    _asks("all-equipment", 4, Text("all servers stand ready elsewhere", "异地配备全部设备并就绪"), TABLES, is_served),
    _asks("people", 4, Text("people at the standby site", "灾难备份中心的技术支持人员"), TABLES),
    _asks("plan", 4, Text("a recovery plan, rehearsed as a whole", "经过完整测试和演练的预案"), TABLES),
    _asks("daily-backup", 4, Text("a complete backup each day, off site", "每天一次完全备份，场外存放"), TABLES),
    _asks("live-copy", 5, Text("data is sent elsewhere as it is written", "数据实时复制到异地"), TABLES, is_copied),
    _asks("no-loss", 6, Text("no data is lost", "数据零丢失"), QUOTED, loses_nothing),
)
