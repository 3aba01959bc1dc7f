"""The six levels of GB/T 20988, from the 2007 edition, because the text of the current one was not accessible."""

from typing import NamedTuple

from govcloud.text import Text


class StandardSource(NamedTuple):
    """Where the wording of a standard was taken from. `at` is the URL, or empty if no original was accessible."""

    name: Text
    at: str
    official: bool = False


STANDARD = "GB/T 20988"
CURRENT_EDITION = "2025"
CURRENT_EDITION_SOURCE = StandardSource(
    Text("table of contents of the 2025 edition", "2025 版目次"),
    "https://www.gb-gbt.com/PDF/Related.amp.aspx/GBT20988-2007",
)
"""The 2025 edition replaced the 2007 edition on 2026-01-01. Its tables of levels are not public."""
EDITION = "2007"
PROVIDER_DOCS_SOURCE = StandardSource(
    Text("a cloud provider's documentation of the levels", "某云服务商对各等级的说明"),
    "https://www.alibabacloud.com/help/doc-detail/97640.htm",
)
REPRODUCED_TABLES_SOURCE = StandardSource(
    Text("tables of levels 4 and 5 reproduced on an industry website", "行业网页转载的第 4、5 级表格"),
    "https://365seal.com/y/w7VjZyGNV3.html",
)
UNVERIFIED_SOURCE = StandardSource(
    Text("widely quoted, but not verified against an official source", "多处引用，未能在官方来源查阅"), ""
)
_HOUR, _MINUTE = 3600, 60


class RecoveryLevel(NamedTuple):
    """A recovery level with the times from the standard's informative annex, in seconds.

    `least_rto` is the lower bound of its RTO range and `most_rpo` its maximum RPO. Either is None where the sources
    disagree or are incomplete.
    """

    name: Text
    source: StandardSource
    least_rto: int | None
    most_rpo: int | None


LEVELS: dict[int, RecoveryLevel] = {
    1: RecoveryLevel(Text("basic support", "基本支持"), PROVIDER_DOCS_SOURCE, 48 * _HOUR, 7 * 24 * _HOUR),
    2: RecoveryLevel(Text("a standby site", "备用场地支持"), PROVIDER_DOCS_SOURCE, 24 * _HOUR, 7 * 24 * _HOUR),
    3: RecoveryLevel(
        Text("electronic transfer and some equipment", "电子传输和部分设备支持"), PROVIDER_DOCS_SOURCE, None, None
    ),
    4: RecoveryLevel(
        Text("electronic transfer and all equipment", "电子传输及完整设备支持"), REPRODUCED_TABLES_SOURCE, None, None
    ),
    5: RecoveryLevel(
        Text("transfer in real time and all equipment", "实时数据传输及完整设备支持"),
        REPRODUCED_TABLES_SOURCE,
        None,
        30 * _MINUTE,
    ),
    6: RecoveryLevel(
        Text("no loss of data and a remote cluster", "数据零丢失和远程集群支持"), UNVERIFIED_SOURCE, None, 0
    ),
}
