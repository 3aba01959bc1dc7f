"""Renews the lease of an injected fault on each of its hosts, and records the hosts on which it expired early."""

import time
from dataclasses import dataclass
from threading import Event, Thread

from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.effects import compute_fault_id
from govcloud.parallel import NoAnswer, describe_exception
from govcloud.text import Text, make_printable
from playbooks.controller.connections import HostConnections
from playbooks.host.faults import RenewFault

LEASE_S = 15.0
RENEWALS_PER_LEASE = 5


@dataclass(frozen=True)
class FaultLapse:
    """A fault that ended on a host before the drill undid it, which invalidates the drill's measurements."""

    fault: ActiveFault
    host: str
    reason: Text


class LeaseRenewer:
    """Renews an injected fault's lease until `stop` is called, with one thread per host so that none delays another."""

    def __init__(self, sessions: HostConnections, fault: ActiveFault, lease_s: float) -> None:
        self._sessions, self._fault, self._lease_s = sessions, fault, lease_s
        self._stopped = Event()
        self.lapses: list[FaultLapse] = []

    def start(self, host: str, set_s: float, *, is_affected: bool) -> None:
        """Start renewing the lease on one host. `set_s` is the earliest time at which that lease can have begun.

        A failed renewal is recorded in `lapses` only if `is_affected`; other hosts merely keep a record of the fault.
        """
        Thread(target=self._renew_and_report, args=(host, set_s, is_affected), daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()

    @property
    def is_stopped(self) -> bool:
        return self._stopped.is_set()

    def _renew_and_report(self, host: str, set_s: float, is_affected: bool) -> None:  # noqa: FBT001 - a thread's arguments
        try:
            self._renew(host, set_s)
        except Exception as error:  # noqa: BLE001 - whatever ends the renewals also ends the fault
            cause = describe_exception(error)
            name = " ".join(self._fault)
            reason = Text(
                f"the fault {name} could not be renewed on {host} and has ended there: {make_printable(cause.en)}",
                f"故障 {name} 未能在 {host} 上续期，已在该主机结束：{make_printable(cause.zh)}",
            )
            if is_affected and not self.is_stopped:
                self.lapses.append(FaultLapse(self._fault, host, reason))

    def _renew(self, host: str, renewed_s: float) -> None:
        interval_s = self._lease_s / RENEWALS_PER_LEASE
        while not self._stopped.wait(interval_s):
            sent_s = time.monotonic()
            left_s = max(renewed_s + self._lease_s - sent_s, interval_s)
            try:
                self._sessions.call(host, RenewFault(compute_fault_id(self._fault)), left_s)
            except NoAnswer:
                if time.monotonic() + interval_s >= renewed_s + self._lease_s:
                    raise
            else:
                renewed_s = sent_s
