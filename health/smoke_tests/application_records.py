"""Writes the test records of smoke tests through an application's probe, and deletes them afterwards."""

import secrets
from contextlib import suppress
from dataclasses import dataclass, field
from threading import Lock

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.transaction import TransactionProbe, WriteReceipt
from health.verdicts import CheckResult, Verdict
from inventories.applications import ApplicationInstance

MAX_UNCERTAIN_WRITES = 12
"""Maximum number of test writes with an unknown outcome per application. Each may leave an undeletable record."""


def create_mark() -> str:
    return f"govcloud-verify-{secrets.token_hex(8)}"


@dataclass
class ApplicationRecords:
    """The records that smoke tests wrote to one application. Each test writes one record and reuses it on retries."""

    name: str
    probe: TransactionProbe
    _written: dict[str, tuple[ApplicationInstance, WriteReceipt]] = field(default_factory=dict)
    _uncertain: list[tuple[ApplicationInstance, str, NoAnswer]] = field(default_factory=list)
    _lock: Lock = field(default_factory=Lock)

    def write_once(self, test: str, instance: ApplicationInstance) -> WriteReceipt:
        """Write a smoke test's record unless an earlier attempt did, and return its receipt. Raises NoAnswer."""
        with self._lock:  # one write at a time, so that an application with few connections or workers passes too
            if test not in self._written:
                if len(self._uncertain) >= MAX_UNCERTAIN_WRITES:
                    raise self._uncertain[-1][2]
                mark = create_mark()
                try:
                    self._written[test] = (instance, self.probe.write(instance, mark))
                except NoAnswer as error:
                    if not isinstance(error, NotReached):
                        self._uncertain.append((instance, mark, error))
                    raise
            return self._written[test][1]

    def delete_all(self) -> CheckResult | None:
        """Delete the test records with the probe's cleanup steps; return a finding if a confirmed write may remain."""
        left: dict[str, Text] = {}
        for instance, receipt in tuple(self._written.values()):
            try:
                self.probe.clean_up(instance, receipt)
            except NoAnswer as error:
                left[receipt.mark] = error.what
        with suppress(NoAnswer):  # without a receipt, this works only if the steps find a record by its mark
            for instance, mark, _ in tuple(self._uncertain):
                self.probe.clean_up(instance, WriteReceipt(mark, {}))
        return self.describe_remaining(next(iter(left.values())), tuple(left)) if left else None

    def describe_remaining(self, reason: Text, marks: tuple[str, ...] = ()) -> CheckResult:
        """Return the finding that test records could not be deleted: those with the given markers, by default all."""
        names = ", ".join(marks or (receipt.mark for _, receipt in tuple(self._written.values())))
        message = Text(
            f"test records may remain in the application ({names}): {reason.en}",
            f"本次检查写入的记录可能仍在（{names}）：{reason.zh}",
        )
        return CheckResult("V09", Verdict.UNKNOWN, self.name, "cleanup", message)
