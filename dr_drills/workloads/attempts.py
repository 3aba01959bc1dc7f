"""The test client interface, and the record of one request (an attempt) with its timing and outcome."""

from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol

ATTEMPT_TIMEOUT_S = 1.0
"""The time limit of one test client request. For an application client, it starts after the DNS lookup."""


class AttemptOutcome(StrEnum):
    """The outcome of a test client's request. `refused` certainly had no effect; `indeterminate` may have had one."""

    ACKNOWLEDGED = "acknowledged"
    REFUSED = "refused"
    INDETERMINATE = "indeterminate"


class ClientKind(StrEnum):
    """The kind of a test client.

    A writer inserts rows through the database proxies and a reader queries through them. A citizen acts as an end user:
    it resolves the application's name and submits a request. A resolver only queries DNS. An uploader writes objects.
    A department's application gets a client that runs its probe: a transaction, or only a readiness check.
    """

    WRITER = "writer"
    CITIZEN = "citizen"
    READER = "reader"
    RESOLVER = "resolver"
    UPLOADER = "uploader"
    TRANSACTION = "transaction"
    READINESS = "readiness"

    @property
    def writes(self) -> bool:
        """Return whether this kind of test client writes data (to a database or an object store) or only reads."""
        return self in {ClientKind.WRITER, ClientKind.CITIZEN, ClientKind.UPLOADER, ClientKind.TRANSACTION}

    @property
    def unclear_outcome(self) -> AttemptOutcome:
        """Return the outcome of an attempt with no clear response: indeterminate for writes, refused for reads."""
        return AttemptOutcome.INDETERMINATE if self.writes else AttemptOutcome.REFUSED


@dataclass(frozen=True)
class Attempt:
    """One request by a test client. Times are on the controller's monotonic clock.

    `marker` is the unique id that was written (empty for reads). `where` is the site or address that responded.
    `detail` is the reason for a failure, or the addresses that a resolver received.
    """

    client: str
    marker: str
    began_s: float
    ended_s: float
    outcome: AttemptOutcome
    where: str = ""
    detail: str = ""

    @property
    def acknowledged(self) -> bool:
        return self.outcome is AttemptOutcome.ACKNOWLEDGED


class WorkloadClient(Protocol):
    """A test client that uses a service from outside the sites. `name` is unique within a run."""

    @property
    def name(self) -> str: ...

    @property
    def kind(self) -> ClientKind: ...

    @property
    def service(self) -> str: ...

    def attempt(self, marker: str) -> Attempt:
        """Make one request and return its outcome within a bounded time. Must be safe to call concurrently.

        `marker` is unique to this attempt and consists of letters, digits and `-`.
        """

    def close(self) -> None:
        """Close any connections kept between attempts."""
