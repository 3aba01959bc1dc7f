"""GB/T 22239 (等保): its backup and recovery requirements, as far as a topology can show compliance."""

from govcloud.text import Text
from topology.model.recovery_levels import StandardSource
from topology.standards.criteria import fails_over_in_real_time, is_replicated, recovers_automatically
from topology.standards.requirement import StandardRequirement

STANDARD = "GB/T 22239"
EDITION = "2019"
_SOURCE = StandardSource(
    Text("item 8.1.4.9, quoted identically in several public programs", "8.1.4.9 条，多个公开程序引文一致"), ""
)
"""The source of the requirement texts. The standard's official text was not accessible."""

SITE_LOSS_REQUIREMENTS = (
    StandardRequirement(
        "hot-redundancy",
        3,
        Text("systems that process important data have hot redundancy", "重要数据处理系统的热冗余"),
        EDITION,
        _SOURCE,
        recovers_automatically,
    ),
)
"""The requirements that are evaluated for the loss of one active site."""
CITY_LOSS_REQUIREMENTS = (
    StandardRequirement(
        "remote-copy",
        3,
        Text("important data is backed up to a remote site in real time", "异地实时备份"),
        EDITION,
        _SOURCE,
        is_replicated,
    ),
    StandardRequirement(
        "remote-centre",
        4,
        Text("a remote recovery centre takes over in real time", "异地灾难备份中心，业务应用实时切换"),
        EDITION,
        _SOURCE,
        fails_over_in_real_time,
    ),
)
"""The requirements that are evaluated for the loss of all active sites."""
