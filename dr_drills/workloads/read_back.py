"""Reads a run's test transactions back through an application's own interface, and deletes them afterwards."""

import math
import secrets
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from enum import StrEnum
from threading import Event, Lock

from dr_drills.workloads.transaction_clients import MARK_PREFIX, TransactionClient
from govcloud.parallel import NoAnswer
from govcloud.text import make_printable
from health.probes.step_values import list_placeholders
from health.probes.transaction import Presence, ReadResult, WriteReceipt

RETRY_DELAY_S = 1.0
CERTAINTY = {Presence.UNKNOWN: 0, Presence.MISSING: 1, Presence.PRESENT: 2}
"""The rank of each read result. If instances disagree, the higher rank wins: a record that one returns is not lost."""


class ControlResult(StrEnum):
    """The result of reading a test record that was never written. A probe that can detect data loss gives MISSING."""

    MISSING = "missing"
    FOUND = "found"
    UNKNOWN = "unknown"


@dataclass
class WorkProgress:
    """Counts the transactions that have been read or deleted in one application, and decides when to stop trying.

    The work ends after `stall_s` without a finished item, at `deadline_s`, or when `stop` is set.
    """

    stall_s: float
    deadline_s: float = math.inf
    stop: Event = field(default_factory=Event)
    done: int = 0
    total: int = 0
    _last_progress_s: float = field(default_factory=time.monotonic)
    _lock: Lock = field(default_factory=Lock)

    @property
    def should_stop(self) -> bool:
        return self.stop.is_set() or time.monotonic() > min(self.deadline_s, self._last_progress_s + self.stall_s)

    def start_batch(self, total: int) -> None:
        self.done, self.total, self._last_progress_s = 0, total, time.monotonic()

    def reset_stall_timer(self) -> None:
        self._last_progress_s = time.monotonic()

    def count_item(self) -> None:
        with self._lock:
            self.done, self._last_progress_s = self.done + 1, time.monotonic()


@dataclass(frozen=True)
class TransactionReader:
    """Reads back and deletes the transactions of one application, `workers` at a time."""

    client: TransactionClient
    progress: WorkProgress
    workers: int

    def read_transactions(self, receipts: Sequence[WriteReceipt]) -> dict[str, ReadResult]:
        """Read test records back from the application; return whether each exists, by its unique marker.

        A missing record is read a second time. Unknown results are retried for as long as the reads make progress, and
        so is the missing file of an existing record, because object stores converge after the databases.
        """
        file = Presence.UNKNOWN if any(step.counts == "file" for step in self.client.steps.read) else None
        found = {receipt.mark: ReadResult(Presence.UNKNOWN, file, "it was not read in time") for receipt in receipts}
        missing_once: set[str] = set()

        def read_until_certain(receipt: WriteReceipt) -> bool:
            result = found[receipt.mark] = self._read_at_any_instance(receipt, found[receipt.mark])
            if Presence.MISSING in {result.record, result.file} and receipt.mark not in missing_once:
                missing_once.add(receipt.mark)
                self.progress.reset_stall_timer()
                return False
            return result.record is Presence.MISSING or {result.record, result.file} <= {Presence.PRESENT, None}

        self._repeat_until_done(read_until_certain, receipts)
        return found

    def run_negative_control(self, present: WriteReceipt | None) -> ControlResult:
        """Check that the application's probe can detect a lost record, by reading one that was never written.

        The read uses a new marker with the other values of `present`, an existing test record. A probe that finds such
        a record would also report a lost record as present.
        """
        if present is None:
            return ControlResult.UNKNOWN
        receipt = replace(present, mark=f"{MARK_PREFIX}{secrets.token_hex(5)}-000000")
        result = self.read_transactions([receipt])[receipt.mark]
        file_steps = [step for step in self.client.steps.read if step.counts == "file"]
        # A file that is only fetched by its id is rightly found, because the id is that of a real transaction.
        names_mark = any("mark" in list_placeholders(step) for step in file_steps)
        answers = {result.record, result.file} if names_mark else {result.record}
        if Presence.PRESENT in answers:
            return ControlResult.FOUND
        return ControlResult.MISSING if answers == {Presence.MISSING} else ControlResult.UNKNOWN

    def delete_transactions(self, receipts: Sequence[WriteReceipt], on_deleted: Callable[[str], None]) -> None:
        """Delete test records with the probe's cleanup steps, and call `on_deleted` with the marker of each."""

        def delete(receipt: WriteReceipt) -> bool:
            try:
                instances = self.client.finder.list_instances()
            except NoAnswer:
                return False
            for instance in instances:
                try:
                    self.client.probe.clean_up(instance, receipt)
                except NoAnswer:
                    self.client.finder.record_failure(instance)
                else:
                    on_deleted(receipt.mark)
                    return True
            return False

        self._repeat_until_done(delete, receipts)

    def _read_at_any_instance(self, receipt: WriteReceipt, known: ReadResult) -> ReadResult:
        try:
            instances = self.client.finder.list_instances()
        except NoAnswer as error:
            return replace(known, reason=f"DNS: {error.what.en}")
        for instance in instances:
            result = self.client.probe.read(instance, receipt)
            if result.record is Presence.UNKNOWN:
                self.client.finder.record_failure(instance)
            known = _merge_results(known, result)
            if {known.record, known.file} <= {Presence.PRESENT, None}:
                break
        return known

    def _repeat_until_done(self, work: Callable[[WriteReceipt], bool], receipts: Sequence[WriteReceipt]) -> None:
        """Call `work` for each test record, and retry those for which it returns False until progress stalls."""

        def needs_retry(receipt: WriteReceipt) -> bool:
            if self.progress.should_stop or not work(receipt):
                return True
            self.progress.count_item()
            return False

        self.progress.start_batch(len(receipts))
        with ThreadPoolExecutor(self.workers) as pool:
            while receipts := [
                one for one, left in zip(receipts, pool.map(needs_retry, receipts), strict=True) if left
            ]:
                if self.progress.should_stop or self.progress.stop.wait(RETRY_DELAY_S):
                    return


def is_undecided(result: ReadResult) -> bool:
    """Return whether a test record should be read again: it is unknown whether the record, or its file, exists.

    The file of a lost record does not count, because it cannot be requested.
    """
    return result.record is Presence.UNKNOWN or (result.record is Presence.PRESENT and result.file is Presence.UNKNOWN)


def list_present(receipts: Iterable[WriteReceipt], found: Mapping[str, ReadResult]) -> list[WriteReceipt]:
    """Return the write receipts of the test records that were found when they were read back."""
    return [one for one in receipts if one.mark in found and found[one.mark].record is Presence.PRESENT]


def _merge_results(known: ReadResult, new: ReadResult) -> ReadResult:
    record = max(known.record, new.record, key=CERTAINTY.__getitem__)
    file = max(known.file, new.file, key=CERTAINTY.__getitem__) if known.file and new.file else known.file
    return ReadResult(record, file, make_printable(new.reason))
