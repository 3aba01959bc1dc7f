"""Refuses a planned switchover while etcd's members differ, because they may then disagree about the primary."""

from contextlib import closing

from govcloud.errors import GateRefused
from govcloud.text import Text
from health.kinds.etcd import check_member_data, list_etcd_views
from health.probes.credentials import ProbeCredentials
from health.probes.etcd import read_etcd
from health.probes.etcd_hashes import read_member_hashes
from health.probes.http_client import ProbeClient
from health.probing import probe_fleet
from inventories.fleet import Fleet
from stacks.budget import SITE_CONNECT_TIMEOUT_S

TIMEOUT_S = 10.0


def require_equal_etcd_members(fleet: Fleet, credentials: ProbeCredentials) -> None:
    """Raise GateRefused if the members of an etcd cluster hold different data, or could not be compared."""
    with closing(ProbeClient(credentials, TIMEOUT_S, SITE_CONNECT_TIMEOUT_S)) as web:
        readings = probe_fleet(fleet, web, TIMEOUT_S, readers=(read_etcd, read_member_hashes))
    for view in list_etcd_views(fleet, readings):
        for finding in check_member_data(view):
            raise GateRefused(
                finding.message,
                code="etcd-members-differ",
                where=finding.where or view.name,
                fix=Text(
                    "switch over when `govcloud status` passes rule S29; `govcloud recover` works meanwhile",
                    "请在 `govcloud status` 的规则 S29 通过后再切换；其间 `govcloud recover` 仍可使用",
                ),
            )
