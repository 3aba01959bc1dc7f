"""How to observe each kind of database whose members elect the primary among themselves."""

from collections.abc import Sequence
from typing import Protocol

from dr_drills.failover.observe import mysql
from dr_drills.failover.observe.cluster_state import PollSnapshot
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.http_client import ProbeClient
from inventories.fleet import Fleet, Host
from topology.planning.cluster_state import ClusterState


class GroupMember(Protocol):
    """What a member of any kind of group reports about itself."""

    @property
    def state(self) -> str: ...


class GroupObserver(Protocol):
    """The module that observes one kind of group."""

    def read_member(self, client: ProbeClient, address: str, /) -> GroupMember:
        """Probe one member. The kind's health checks must use the same function, because it is the key of readings."""

    def make_test_write(self, login: DatabaseLogin, keys: ProbeCredentials, seconds: float) -> object:
        """Commit a write in the probe's database. Raises NoAnswer."""

    def build_group_state(self, fleet: Fleet, hosts: Sequence[Host], snapshot: PollSnapshot) -> ClusterState: ...


GROUP_OBSERVERS: dict[str, GroupObserver] = {"mysql": mysql}
