"""Reads and writes the versions of a cloud's state across the replicas of the state backend.

A write needs a majority of the replicas. A read needs only one.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from govcloud.errors import GovcloudError
from govcloud.text import Text
from stacks.store.backend import backend_unavailable
from stacks.store.cipher import BackendCipher
from stacks.store.mismatches import replicas_diverged_error
from stacks.store.replica import MAX_PARALLEL_TRANSFERS, LoadContent, ReplicaHistory
from stacks.store.replicated import ReplicatedBackend
from stacks.store.version import NO_VERSION, StateVersion, is_format_1

CATCH_UP_GRACE_S = 10.0
"""Extra seconds that a command's first and last writes wait for a lagging replica, which may need many files."""


class StateHistory:
    """The versions of one cloud's state in the state backend. `heads` has the newest version on each usable replica."""

    def __init__(self, backend: ReplicatedBackend, cloud: str, key_object: bytes, cipher: BackendCipher) -> None:
        self.backend, self.cloud, self.key_object, self.cipher = backend, cloud, key_object, cipher
        self.heads: dict[str, StateVersion] = {}
        self._replicas: dict[str, ReplicaHistory] = {}

    def replica(self, address: str) -> ReplicaHistory:
        if address not in self._replicas:
            storage = self.backend.open(address)
            self._replicas[address] = ReplicaHistory(address, storage, self.cloud, self.key_object, self.cipher)
        return self._replicas[address]

    def read_heads(self, addresses: Iterable[str], required: int) -> None:
        """Read each replica's newest state version into `heads`, waiting until at least `required` replicas respond."""
        found = self.backend.query(lambda one: self.replica(one).read_head(), addresses, lambda r: len(r) >= required)
        for address, head in found.items():
            # A replica that missed some versions in format 1 infers fewer ancestors for the same head.
            same = [one for one in found.values() if (one.turn, one.number) == (head.turn, head.number)]
            self.heads[address] = head.inherit_ancestry(same) if is_format_1(head) else head

    def refresh_heads(self) -> None:
        """Read the newest state versions again, from at least a majority of the replicas."""
        self.heads.clear()
        self.read_heads(self.backend.list_writable(), self.backend.quorum)
        self.require_replicas(self.backend.quorum)

    def exclude(self, address: str, error: GovcloudError) -> None:
        """Stop using a replica of the state backend, and record `error` as the reason."""
        self.heads.pop(address, None)
        self.backend.exclude(address, error)

    def require_replicas(self, required: int) -> None:
        if len(self.heads) < required:
            raise self.backend.build_quorum_error(len(self.heads))

    def choose_latest(self, *, follow_majority: bool = False) -> StateVersion:
        """Return the newest state version, which contains the changes on all replicas.

        Raises BackendMismatch if the replicas have diverged. With `follow_majority`, it is enough that the version
        contains the changes on a majority of the replicas; the diverged replicas are then excluded.
        """
        diverged = {
            address: [other for other, head in self.heads.items() if not candidate.supersedes(head)]
            for address, candidate in self.heads.items()
        }
        best = min(diverged, key=lambda address: (len(diverged[address]), -self.heads[address].number), default=None)
        if best is None:
            return NO_VERSION
        if diverged[best] and not (follow_majority and len(self.heads) - len(diverged[best]) >= self.backend.quorum):
            raise replicas_diverged_error(diverged[best])
        for address in diverged[best]:
            self.exclude(address, replicas_diverged_error([address]))
        return self.heads[best]

    @property
    def highest_number(self) -> int:
        return max((head.number for head in self.heads.values()), default=0)

    def find_leases(self, own_seat: str) -> list[tuple[StateVersion, float]]:
        """Return the unreleased leases (locks) of other machines, each with the seconds since its last renewal.

        Each claim on sites is returned as a version of its own, which has only that claim.
        """
        held = [
            address
            for address, head in self.heads.items()
            if head.number == self.highest_number and head.holder and head.seat != own_seat
        ]
        ages = self.backend.query(lambda address: self.replica(address).measure_head_age(), held)
        if held and not ages:
            raise self.backend.build_quorum_error(0)
        heads = [(self.heads[address], age) for address, age in ages.items()]
        leases = [(head, age) for head, age in heads if not head.claims]
        claims = sorted((one for head, _ in heads for one in head.claims), key=lambda one: one.renewed_in)
        for claim in {one.turn: one for one in claims if one.seat != own_seat}.values():
            # The version that renewed the claim may be deleted, but it is never younger than the newest version.
            age = self.measure_age(claim.renewed_in) or min(ages.values())
            leases.append((StateVersion(holder=claim.holder, seat=claim.seat, claims=(claim,)), age))
        return leases

    def measure_age(self, number: int) -> float | None:
        """Return the seconds since a state version was written, or None if no usable replica has it."""
        ages = self.backend.query(lambda address: self.replica(address).measure_age(number), self.heads)
        return min((age for age in ages.values() if age is not None), default=None)

    def append_first(self, version: StateVersion, load: LoadContent) -> bool:
        """Write a command's first state version to a majority of the replicas.

        Return False if another machine has written a version since the replicas were last read.
        """
        accepted = self._append(version, load, lambda _: False, self.heads, CATCH_UP_GRACE_S)
        if sum(accepted.values()) >= self.backend.quorum:
            return True
        self._withdraw(version, accepted)
        if all(accepted.values()):
            raise self.backend.build_quorum_error(len(accepted))
        return False

    def append_next(self, version: StateVersion, load: LoadContent, confirmed: int) -> bool:
        """Write a further state version while holding the lease. Return False if another machine has taken the lease.

        `confirmed` is the number of the holder's last version that a majority accepted.
        """

        def may_follow(head: StateVersion) -> bool:
            return head.turn == version.turn or head.number <= confirmed

        grace_s = None if version.holder else CATCH_UP_GRACE_S
        accepted = self._append(version, load, may_follow, self.backend.list_writable(), grace_s)
        if sum(accepted.values()) >= self.backend.quorum:
            return True
        if all(accepted.values()):
            raise self.backend.build_quorum_error(len(accepted))
        self._withdraw(version, accepted)
        return False

    def _append(
        self,
        version: StateVersion,
        load: LoadContent,
        may_follow: Callable[[StateVersion], bool],
        addresses: Iterable[str],
        grace_s: float | None,
    ) -> dict[str, bool]:
        return self.backend.query(
            lambda address: self.replica(address).append(version, load, may_follow),
            addresses,
            lambda accepted: sum(accepted.values()) >= self.backend.quorum,
            grace_s,
        )

    def _withdraw(self, version: StateVersion, accepted: Mapping[str, bool]) -> None:
        """Delete a version that only a minority of replicas accepted, so it is not mistaken for a lease or a fork."""
        written = [address for address, is_written in accepted.items() if is_written]
        self.backend.query(lambda address: self.replica(address).delete_versions([version.number]), written)

    def find_competing_version(self, own_turn: str) -> StateVersion:
        """Return the newest state version written by another command, to name that command in a conflict message."""
        heads = self.backend.query(lambda address: self.replica(address).read_head(), self.backend.list_writable())
        others = (head for head in heads.values() if head.turn != own_turn)
        return max(others, key=lambda head: head.number, default=NO_VERSION)

    def list_versions(self) -> list[StateVersion]:
        """Return the versions that the usable replicas retain, newest first."""
        found = self.backend.query(lambda address: self.replica(address).list_versions(), self.heads)
        return sorted((one for versions in found.values() for one in versions), key=lambda one: -one.number)

    def download(self, content_id: str) -> bytes:
        """Download a state file by its content id, from the most up-to-date replica that has an intact copy."""
        failure: GovcloudError = backend_unavailable(
            self.backend.where,
            Text(
                f"no replica has the state file with content id {content_id[:12]}",
                f"所有副本均缺少内容 ID 为 {content_id[:12]} 的状态文件",
            ),
        )
        for address in sorted(self.heads, key=lambda one: (one in self.backend.failures, -self.heads[one].number)):
            try:
                if (data := self.replica(address).download(content_id)) is not None:
                    return data
            except GovcloudError as error:
                failure = error
                self.backend.exclude(address, error)
        raise failure

    def download_all(self, content_ids: Iterable[str]) -> dict[str, bytes]:
        wanted = sorted(set(content_ids))
        with ThreadPoolExecutor(MAX_PARALLEL_TRANSFERS) as pool:
            return dict(zip(wanted, pool.map(self.download, wanted), strict=True))

    def prune(self, retained: int, obsolete: Collection[int], wanted: Collection[str]) -> None:
        """Delete old state versions and unreferenced files on each replica; see `ReplicaHistory.prune`."""
        self.clean_up(lambda address: self.replica(address).prune(retained, obsolete, wanted))

    def delete_versions(self, numbers: Collection[int], replaced_by: StateVersion) -> None:
        """Delete the state versions `numbers`, but only on replicas that have their successor `replaced_by`."""

        def delete(address: str) -> None:
            if self.replica(address).head is replaced_by:
                self.replica(address).delete_versions(numbers)

        self.clean_up(delete)

    def clean_up(self, delete: Callable[[str], None]) -> None:
        """Run the cleanup function `delete` on each healthy replica, ignoring failures, which only leave garbage."""

        def try_delete(address: str) -> None:
            with suppress(GovcloudError):
                delete(address)

        healthy = [address for address in self.backend.addresses if address not in self.backend.failures]
        self.backend.query(try_delete, healthy, lambda done: len(done) >= self.backend.quorum, CATCH_UP_GRACE_S)
