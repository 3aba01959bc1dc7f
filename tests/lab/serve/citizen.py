"""A client outside the sites that submits applications and records what was acknowledged and when."""

import time
from dataclasses import dataclass, field
from itertools import cycle, pairwise
from threading import Event, Thread
from typing import Self

from govcloud.parallel import NoAnswer
from health.probes.application import look_up_receipt, submit_form
from health.probes.credentials import ProbeCredentials
from health.probes.gslb import resolve_name
from health.probes.http_client import ProbeClient
from inventories.components import Component
from inventories.fleet import Fleet

EVERY_S = 0.1
CALL_S = 2.0


@dataclass
class Citizen:
    """A test client. `acknowledged` holds (monotonic seconds, receipt number), `errors` (seconds, reason)."""

    fleet: Fleet
    keys: ProbeCredentials
    label: str
    acknowledged: list[tuple[float, str]] = field(default_factory=list)
    errors: list[tuple[float, str]] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._web = ProbeClient(self.keys, CALL_S)
        self._ended = Event()
        self._thread = Thread(target=self._work, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join(4 * CALL_S)

    def _work(self) -> None:
        """Submit applications in a loop; retry one without a receipt under the same key, wherever DNS points."""
        servers = cycle(place.address for place in self.fleet.running(Component.DNS))
        name = next(iter(self.fleet.running(Component.DNS)))._variables
        full = f"{name['dns_names'][0]['name']}.{name['dns_domain']}"
        number, turn = 0, 0
        while not self._ended.wait(EVERY_S):
            turn += 1
            try:
                answers = resolve_name(next(servers), full, CALL_S).addresses
                receipt = submit_form(self._web, answers[turn % len(answers)], f"{self.label}-{number:06d}", self.label)
            except (NoAnswer, ZeroDivisionError) as error:
                self.errors.append((time.monotonic(), str(error)))
                continue
            self.acknowledged.append((time.monotonic(), receipt.number))
            number += 1

    def longest_gap(self) -> float:
        """Return the longest time in seconds between two receipts."""
        return max((after - before for (before, _), (after, _) in pairwise(self.acknowledged)), default=float("inf"))

    def lost(self, address: str) -> list[str]:
        """Return the receipts that an application instance cannot find."""
        return [number for _, number in self.acknowledged if look_up_receipt(self._web, address, number) is None]
