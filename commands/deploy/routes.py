"""`govcloud routes`: the table of department subnets and their next hops."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from govcloud.console import Cell, Table
from govcloud.text import Text

if TYPE_CHECKING:
    from inventories.routes import RoutesReport, SubnetRoute

_COLUMNS = (
    Text("site", "数据中心"),
    Text("department", "部门"),
    Text("zone", "网络区"),
    Text("subnet", "子网"),
    Text("next hop", "下一跳"),
)
_PLANNED = Text("not known until deployed", "部署后可知")
_UNKNOWN = Text("unknown", "未知")


def routes_tables(report: RoutesReport) -> Iterator[Table]:
    """Yield a table with one row per subnet."""
    yield Table(_COLUMNS, tuple(_row(route) for route in report.routes))


def _row(route: SubnetRoute) -> tuple[Cell, ...]:
    subnet = route.subnet
    hop = route.next_hop or (_UNKNOWN if route.built else _PLANNED)
    return subnet.site, subnet.department, subnet.zone, str(subnet.cidr), hop
