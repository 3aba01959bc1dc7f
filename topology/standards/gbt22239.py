"""GB/T 22239 (等保): its backup and recovery requirements, as far as a topology can show compliance."""

from __future__ import annotations

from govcloud.text import Text
from topology.standards.requirement import Requirement
from topology.standards.shown import goes_on_by_itself, is_copied, takes_over
from topology.standards.source import Source

STANDARD = "GB/T 22239"
EDITION = "2019"
_ITEM = Source(
    Text("item 8.1.4.9, quoted identically in several public programs", "8.1.4.9 条，多个公开程序引文一致"), ""
)
"""The official text was not accessible."""

SITE_LOST = (
    Requirement(
        "hot-redundancy",
        3,
        Text("systems that process important data are redundant while they run", "重要数据处理系统的热冗余"),
        EDITION,
        _ITEM,
        goes_on_by_itself,
    ),
)
"""The requirements that are evaluated for the loss of one active site."""
CITY_LOST = (
    Requirement(
        "remote-copy",
        3,
        Text("important data is copied to another place in real time", "异地实时备份"),
        EDITION,
        _ITEM,
        is_copied,
    ),
    Requirement(
        "remote-centre",
        4,
        Text("a remote recovery centre takes over in real time", "异地灾难备份中心，业务应用实时切换"),
        EDITION,
        _ITEM,
        takes_over,
    ),
)
"""The requirements that are evaluated for the loss of all active sites."""
