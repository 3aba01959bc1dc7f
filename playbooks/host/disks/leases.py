"""The leases with which only one controller at a time works on a server's copy."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.calls import Failed
from playbooks.host.files import hold_lock, try_lock

LEASES = Path("/run/govcloud-leases")
BUSY, LEASE_LOST = "busy", "lease-lost"


@dataclass(frozen=True)
class Lease:
    """A lock on a mover. `token` is new for each attempt to take it."""

    name: str
    token: str


@contextmanager
def hold_lease(lease: Lease) -> Iterator[None]:
    file = LEASES / f"{lease.name}.lease"
    with ExitStack() as held:
        # The guard keeps a check from seeing this lock with the former token, or from being taken for a holder.
        with hold_lock(LEASES / "guard"):
            if not held.enter_context(try_lock(file)):
                raise Failed(f"another controller holds the lease {lease.name}", BUSY)
            file.write_text(lease.token)
        yield


def require_lease(lease: Lease) -> None:
    file = LEASES / f"{lease.name}.lease"
    with hold_lock(LEASES / "guard"), try_lock(file) as is_free:
        if is_free or file.read_text() != lease.token:
            raise Failed(f"this controller no longer holds the lease {lease.name}", LEASE_LOST)
