"""Facts that failover steps have established about a database service, such as that a site is powered off.

Each fact holds until an observation contradicts it.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any

from govcloud.text import Text


class OffProofKind(StrEnum):
    """What confirms that a database is stopped: its host, the server's power state, or a person's attestation."""

    HOST = "host"
    POWER = "power"
    PERSON = "person"


@dataclass(frozen=True)
class OffProof:
    """Proof that a site's databases are off. `by` is the host, site or person that confirmed it; `detail` says how."""

    kind: OffProofKind
    by: str
    detail: Text


@dataclass(frozen=True)
class VerifiedWrite:
    """A test write that was acknowledged while this site was primary on this timeline."""

    site: str
    timeline: int | None


@dataclass(frozen=True)
class StepEvidence:
    """Facts about one database service that plan steps have established and that polling cannot observe.

    `off` holds the power-off proofs by site. `forked` says whether the timelines of the active sites and the DR site
    have diverged; it is None until they are compared. `forced` is the site where a new etcd cluster was forced, and
    `wiped` are the sites whose etcd data was deleted. `prepared` is the target site of a prepared switchover. `saved`
    lists the backups of writes that the new primary lacks; it is empty if there were no such writes, and None until
    they are counted. `contained` are the sites at which that count found no such write on any server.
    """

    off: Mapping[str, OffProof] = field(default_factory=dict)
    forked: bool | None = None
    wrote: VerifiedWrite | None = None
    forced: str = ""
    wiped: frozenset[str] = frozenset()
    prepared: str = ""
    checkpointed: bool = False
    saved: tuple[Mapping[str, Any], ...] | None = None
    contained: tuple[str, ...] = ()

    def with_checkpoint(self) -> StepEvidence:
        return replace(self, checkpointed=True)

    def with_prepared(self, site: str) -> StepEvidence:
        return replace(self, prepared=site, checkpointed=False)

    def with_saved(self, copies: tuple[Mapping[str, Any], ...] | None, contained: tuple[str, ...] = ()) -> StepEvidence:
        return replace(self, saved=copies, contained=contained)

    def with_off_proof(self, site: str, proof: OffProof) -> StepEvidence:
        return replace(self, off={**self.off, site: proof})

    def with_write(self, wrote: VerifiedWrite | None) -> StepEvidence:
        """Return a copy that records a successful test write and no longer marks a switchover as prepared."""
        return replace(self, wrote=wrote, prepared="")

    def with_fork_result(self, *, forked: bool | None) -> StepEvidence:
        return replace(self, forked=forked)

    def with_forced(self, site: str) -> StepEvidence:
        return replace(self, forced=site, wiped=frozenset(), saved=None)

    def with_wiped(self, site: str) -> StepEvidence:
        return replace(self, wiped=self.wiped | {site})

    def with_joined(self, site: str) -> StepEvidence:
        return replace(self, wiped=self.wiped - {site})

    def with_started(self, *sites: str) -> StepEvidence:
        """Return a copy without the facts that become invalid when these sites' databases start.

        Those are the sites' power-off proofs, the timeline comparison, and the list of saved diverged writes.
        """
        off = {site: proof for site, proof in self.off.items() if site not in sites}
        return replace(self, off=off, forked=None, saved=None)
