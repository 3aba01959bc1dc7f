"""Runs the applications' test clients, then reads their test records back to count losses, and deletes them."""

import math
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from threading import Event

from dr_drills.workloads.attempt_log import APPLICATION_ATTEMPTS_FILE, read_attempt_log
from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from dr_drills.workloads.backoff import LoadBackoff
from dr_drills.workloads.read_back import ControlResult, TransactionReader, WorkProgress, is_undecided, list_present
from dr_drills.workloads.receipt_log import ReceiptLog
from dr_drills.workloads.transaction_clients import MARK_PREFIX, TransactionClient
from dr_drills.workloads.workload_runner import UNFINISHED_DETAIL, WorkloadRunner
from govcloud.parallel import BackgroundCalls, describe_unexpected
from govcloud.text import Text, make_printable
from health.probes.step_values import can_delete_by_mark
from health.probes.transaction import Presence, ReadResult, WriteReceipt

ATTEMPTS_PER_SECOND, TOTAL_ATTEMPTS_PER_SECOND = 1.0, 20.0
"""The request rate of one application's test client, and the limit for all of them together."""
MAX_CONCURRENT_ATTEMPTS = 3
"""The limit on concurrent test requests to one application, so that a drill does not overload a slow one."""
MAX_SHUTDOWN_WAIT_S = 15.0
READ_WORKERS, TOTAL_READ_WORKERS = 3, 24
FIRST_COUNT_STALL_S, FINAL_COUNT_STALL_S, CLEANUP_STALL_S = 15.0, 60.0, 20.0
"""How long the first count, the final count and the cleanup keep retrying an application without progress."""
PROGRESS_INTERVAL_S = 10.0
READING, DELETING = Text("reading back", "正在读回"), Text("deleting", "正在删除")


class ApplicationWorkload:
    """Writes, reads back and deletes the applications' test records for the drill or recovery in `folder`.

    The test clients have their own runner and attempt log, because each application is checked against its own tier,
    and its failures do not count towards the databases' outage.
    """

    def __init__(
        self, clients: Sequence[TransactionClient], receipts: ReceiptLog, folder: Path, note: Callable[[Text], None]
    ) -> None:
        self.clients, self.receipts, self._note = tuple(clients), receipts, note
        self.attempt_log = folder / APPLICATION_ATTEMPTS_FILE
        self.hz = min(ATTEMPTS_PER_SECOND, TOTAL_ATTEMPTS_PER_SECOND / max(1, len(clients)))
        self.backoff = LoadBackoff({client.name: client.attempt_limit_s for client in clients})
        self.runner: WorkloadRunner | None = None
        """The clients' runner, while they are running."""

    @contextmanager
    def run_clients(self) -> Iterator[WorkloadRunner]:
        """Run the clients for the duration of the block."""
        wait_s = min(MAX_SHUTDOWN_WAIT_S, max(client.attempt_limit_s for client in self.clients))
        with WorkloadRunner(
            self.clients, self.hz, self.attempt_log, MAX_CONCURRENT_ATTEMPTS, wait_s, self.backoff
        ) as runner:
            self.runner = runner
            try:
                yield runner
            finally:
                self.runner = None

    def compute_max_pause_s(self, client: TransactionClient) -> float:
        """Return the longest gap between two responses to an application's test client that is not an outage."""
        return client.attempt_limit_s + 1 / self.hz

    def read_attempts(self) -> dict[str, list[Attempt]]:
        """Return each client's logged attempts, except those that the end of the run cut short."""
        found: dict[str, list[Attempt]] = {client.name: [] for client in self.clients}
        for attempt in read_attempt_log(self.attempt_log) if self.attempt_log.exists() else ():
            if attempt.client in found and attempt.detail != UNFINISHED_DETAIL:
                found[attempt.client].append(attempt)
        return found

    def count_before_rejoin(self, before_s: Mapping[str, float]) -> None:
        """Read back each application's test records before the lost sites rejoin. This is done only once per run.

        `before_s` has a time for each application; only the records acknowledged until then are read.
        """
        attempts = self.read_attempts()

        def count(reader: TransactionReader) -> None:
            name = reader.client.name
            known = self.receipts.get_receipts(name)
            if name in before_s and known.before_s is None:
                marks = {one.marker for one in attempts[name] if one.ended_s <= before_s[name]}
                found = reader.read_transactions([one for one in known.receipts.values() if one.mark in marks])
                if not reader.progress.stop.is_set():
                    self.receipts.add_first_count(name, found, before_s[name])

        self._run_for_each_application(count, READING, FIRST_COUNT_STALL_S)

    def count_at_end(self, limit_s: float = math.inf) -> None:
        """Read back the test records whose state is still unknown, and check that each probe can detect a loss."""
        self._run_for_each_application(self._count_transactions, READING, FINAL_COUNT_STALL_S, limit_s)

    def delete_transactions(self, limit_s: float = math.inf) -> None:
        """Delete the test records that `count_at_end` found, and warn about any that remain in an application."""
        self._run_for_each_application(
            partial(self._delete_found, self.list_remaining()), DELETING, CLEANUP_STALL_S, limit_s
        )
        remaining = self.list_remaining()
        for client in self.clients:
            if marks := remaining.get(client.name):
                self._note(self._describe_remaining(client, marks))

    def delete_leftovers(self) -> None:
        """Delete the records that an ended run left. Each is read again first: its ID may be a user's by now."""
        if remaining := self.list_remaining():
            for name, marks in remaining.items():
                unread = ReadResult(Presence.UNKNOWN, None, "")
                self.receipts.add_final_count(name, dict.fromkeys(marks, unread), ControlResult.UNKNOWN)
            self._run_for_each_application(self._count_transactions, READING, CLEANUP_STALL_S)
            self.delete_transactions()

    def list_remaining(self) -> dict[str, list[str]]:
        """Return the marks of the test records that may still exist, for each application that has any."""
        logged = read_attempt_log(self.attempt_log) if self.attempt_log.exists() else ()
        sent = [one for one in logged if one.marker and one.outcome is not AttemptOutcome.REFUSED]
        remaining = {}
        for name in {one.client for one in sent} | {client.name for client in self.clients}:
            known = self.receipts.get_receipts(name)
            # The runner logs an attempt that it cut short without the prefix.
            marks = {MARK_PREFIX + one.marker.removeprefix(MARK_PREFIX) for one in sent if one.client == name}
            lost = {mark for mark, result in known.final.items() if result.record is Presence.MISSING}
            if left := (marks | known.receipts.keys()) - lost - known.deleted:
                remaining[name] = sorted(left)
        return remaining

    def _describe_remaining(self, client: TransactionClient, marks: Sequence[str]) -> Text:
        title, known = client.application.title, self.receipts.get_receipts(client.name)
        en = f"up to {len(marks)} test records remain in {title.en}; each has a marker starting with `drill-`"
        zh = f"{title.zh}中最多留有 {len(marks)} 条测试记录，其标记以 `drill-` 开头"
        has_ids = known.receipts.keys() >= set(marks) and known.control != ControlResult.FOUND
        if can_delete_by_mark(client.steps) or (client.steps.cleanup and has_ids):
            return Text(en, zh)
        return Text(
            f"{en}. To delete them, its probe needs `cleanup` steps that find a record by {{mark}} "
            "(docs/how-to/applications.md#probes)",
            f"{zh}。要删除这些记录，其探针须有按 {{mark}} 查找记录的 `cleanup` 步骤（见 docs/zh/applications.md#探针）",
        )

    def _count_transactions(self, reader: TransactionReader) -> None:
        name = reader.client.name
        known = self.receipts.get_receipts(name)
        receipts = list(known.receipts.values())
        unread = [one for one in receipts if one.mark not in known.final or is_undecided(known.final[one.mark])]
        found = reader.read_transactions([one for one in unread if one.mark not in known.deleted])
        control = known.control
        if control in {"", ControlResult.UNKNOWN}:
            present = list_present((one for one in receipts if one.mark not in known.deleted), known.final | found)
            control = reader.run_negative_control(present[-1] if present else None)
        self.receipts.add_final_count(name, found, control)

    def _delete_found(self, remaining: Mapping[str, Sequence[str]], reader: TransactionReader) -> None:
        """Delete only records that are certainly the drill's: after data loss, a user's record may reuse an ID."""
        client = reader.client
        known = self.receipts.get_receipts(client.name)
        marks = remaining.get(client.name, ())
        receipts = {mark: WriteReceipt(mark, {}) for mark in marks} if can_delete_by_mark(client.steps) else {}
        if client.steps.cleanup and known.control == ControlResult.MISSING:
            left = (known.receipts[mark] for mark in marks if mark in known.receipts)
            receipts |= {one.mark: one for one in list_present(left, known.final)}
        reader.delete_transactions(list(receipts.values()), partial(self.receipts.add_deletion, client.name))

    def _run_for_each_application(
        self, work: Callable[[TransactionReader], None], activity: Text, stall_s: float, limit_s: float = math.inf
    ) -> None:
        """Run `work` for all writing clients at once, and report progress. A failure affects only its own client."""
        writers, stop = [client for client in self.clients if client.kind.writes], Event()
        workers = max(1, min(READ_WORKERS, TOTAL_READ_WORKERS // max(1, len(writers))))
        deadline_s = time.monotonic() + limit_s
        readers = {
            client.name: TransactionReader(
                client, WorkProgress(max(stall_s, client.attempt_limit_s), deadline_s, stop), workers
            )
            for client in writers
        }
        calls = BackgroundCalls({name: partial(work, reader) for name, reader in readers.items()})
        try:
            while calls.pending:
                for name, result in calls.collect(PROGRESS_INTERVAL_S).items():
                    if isinstance(result, Exception):
                        why = describe_unexpected(result)
                        self._note(Text(make_printable(f"{name}: {why.en}"), make_printable(f"{name}：{why.zh}")))
                if calls.pending:
                    self._note(_describe_progress(activity, [readers[name].progress for name in calls.pending]))
        finally:
            stop.set()


def _describe_progress(activity: Text, batches: Sequence[WorkProgress]) -> Text:
    done, total = sum(batch.done for batch in batches), sum(batch.total for batch in batches)
    return Text(
        f"{activity.en} the applications' test records: {done} of {total}",
        f"{activity.zh}各应用的测试记录：{done}/{total}",
    )
