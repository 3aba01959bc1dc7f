"""Writes, reads back and deletes test transactions through a real probe, DNS name and HTTP application."""

import math
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from dr_drills.workloads import applications, read_back
from dr_drills.workloads.application_measure import count_application_losses
from dr_drills.workloads.applications import ApplicationWorkload
from dr_drills.workloads.attempt_log import AttemptLog
from dr_drills.workloads.attempts import AttemptOutcome, ClientKind
from dr_drills.workloads.receipt_log import RECEIPTS_FILE
from dr_drills.workloads.transaction_clients import InstanceFinder, TransactionClient
from govcloud.text import Text
from inventories.applications import ApplicationInstance
from tests.dr_drills.workloads.ticket_service import (
    INSTANCES,
    NAME,
    TicketService,
    build_workload,
    run_ticket_service,
)


@pytest.fixture
def service(monkeypatch: pytest.MonkeyPatch) -> Iterator[TicketService]:
    monkeypatch.setattr(read_back, "RETRY_DELAY_S", 0.02)
    monkeypatch.setattr(TransactionClient, "attempt_limit_s", 1.0)
    for name in ("FIRST_COUNT_STALL_S", "FINAL_COUNT_STALL_S", "CLEANUP_STALL_S"):
        monkeypatch.setattr(applications, name, 1.0)
    with run_ticket_service(monkeypatch) as running:
        yield running


def write(workload: ApplicationWorkload, number: int, label: str = "a") -> None:
    with AttemptLog(workload.attempt_log) as log:
        for turn in range(number):
            log.append(workload.clients[0].attempt(f"{label}-{turn:06d}"))


def count(workload: ApplicationWorkload) -> tuple[dict[str, Any], dict[str, Any], str]:
    """Return the counts of records and files, and the result of the negative control."""
    workload.count_at_end()
    attempts, known = workload.read_attempts()[NAME], workload.receipts.get_receipts(NAME)
    records, files = (count_application_losses(attempts, known, part) for part in ("record", "file"))
    return records, files, known.control


def test_client_uses_every_resolved_address_and_skips_a_dead_one(service: TicketService, tmp_path: Path) -> None:
    """An address that refuses the connection costs no attempt, and one that DNS omits is not used."""
    dead = ApplicationInstance("roads-tickets-c-1", "c", "127.0.0.3", active=False)
    (client,) = build_workload(service, tmp_path, [], (*INSTANCES, dead)).clients
    service.answers.append(dead.address)

    assert {client.attempt(f"m{number}").where for number in range(6)} == {"a", "b"}
    service.answers[:] = [INSTANCES[1].address]
    assert {client.attempt(f"n{number}").where for number in range(2)} == {"b"}
    assert len(service.tickets) == 8
    service.answers[:] = [dead.address]
    assert client.attempt("o").outcome is AttemptOutcome.REFUSED


def test_write_that_was_sent_and_failed_is_in_doubt(service: TicketService, tmp_path: Path) -> None:
    """The same answer to a readiness check is a plain failure, because that changes nothing."""
    (writer,), (reader,) = (build_workload(service, tmp_path, [], **one).clients for one in ({}, {"read": []}))
    assert (reader.kind, reader.attempt("m").acknowledged, service.tickets) == (ClientKind.READINESS, True, {})
    service.down_until_s = math.inf

    assert writer.attempt("m").outcome is AttemptOutcome.INDETERMINATE
    assert reader.attempt("m").outcome is AttemptOutcome.REFUSED


def test_application_without_dns_name_moves_on_from_a_failed_instance(service: TicketService, tmp_path: Path) -> None:
    """Concurrent failures at one instance move the preference only once."""
    application = build_workload(service, tmp_path, []).clients[0].application
    finder = InstanceFinder(replace(application, dns_name=""), [])
    for _ in range(2):
        finder.record_failure(INSTANCES[0])

    assert [finder.list_instances()[0] for _ in range(2)] == [INSTANCES[1]] * 2
    assert len(InstanceFinder(replace(application, dns_name="", instances=()), []).list_instances()) == 1


@pytest.mark.parametrize("is_baseline", [False, True])
def test_slow_application_gets_a_bounded_number_of_requests(
    service: TicketService, tmp_path: Path, *, is_baseline: bool
) -> None:
    """At 50 scheduled attempts a second, only as many run as the concurrency limit allows."""
    workload = build_workload(service, tmp_path, [])
    workload.hz, service.delay_s, workload.backoff.is_baseline = 50.0, 0.4, is_baseline
    with workload.run_clients():
        time.sleep(1.0)
    attempts = workload.read_attempts()[NAME]

    running = [sum(other.began_s <= one.began_s < other.ended_s for other in attempts) for one in attempts]
    assert max(running) == (1 if is_baseline else applications.MAX_CONCURRENT_ATTEMPTS)


def test_lost_records_and_lost_files_are_counted_separately(service: TicketService, tmp_path: Path) -> None:
    """Reads that fail at first are retried."""
    workload = build_workload(service, tmp_path, [])
    write(workload, 6)
    del service.tickets[1], service.files[1], service.files[2], service.files[3]
    service.failing_reads = 15
    records, files, control = count(workload)

    assert (records["acknowledged"], records["lost"], records["unverified"]) == (6, 1, 0)
    assert (files["lost"], files["unverified"], control) == (3, 0, "missing")


def test_unreadable_transactions_are_neither_lost_nor_deleted(service: TicketService, tmp_path: Path) -> None:
    """The count ends when the reads make no progress, and the operator is told what remains."""
    notes: list[Text] = []
    workload = build_workload(service, tmp_path, notes)
    write(workload, 3)
    service.failing_reads = 10**6
    records, _, control = count(workload)
    workload.delete_transactions()

    assert (records["lost"], records["unverified"], control) == (0, 3, "unknown")
    assert "500" in records["unverified_reason"]
    assert len(service.tickets) == 3
    assert "3" in notes[-1].en


def test_probe_that_cannot_fail_is_caught_by_the_control(service: TicketService, tmp_path: Path) -> None:
    """A search page echoes the mark, so it finds even lost records. Nothing is deleted on its word."""
    workload = build_workload(service, tmp_path, [], read=[{"get": "/search?q={mark}", "contains": "{mark}"}])
    write(workload, 2)
    service.tickets[1] = "a citizen's ticket"
    records, _, control = count(workload)
    workload.delete_transactions()

    assert (records["lost"], control) == (0, "found")
    assert service.tickets[1] == "a citizen's ticket"


def test_cleanup_spares_a_users_record_that_reuses_a_lost_id(service: TicketService, tmp_path: Path) -> None:
    """After a DR takeover, a sequence can hand out the id of a lost test record again."""
    workload = build_workload(service, tmp_path, [])
    write(workload, 4)
    service.tickets[4] = service.files[4] = "a citizen's ticket"
    records, _, _ = count(workload)
    workload.delete_transactions()

    assert records["lost"] == 1
    assert service.tickets == {4: "a citizen's ticket"}


def test_cleanup_by_mark_also_deletes_writes_in_doubt(service: TicketService, tmp_path: Path) -> None:
    """Such a write has no receipt."""
    notes: list[Text] = []
    workload = build_workload(service, tmp_path, notes, cleanup=[{"delete": "/tickets/{mark}"}])
    service.down_until_s = math.inf
    write(workload, 1)
    service.down_until_s = 0.0
    service.add_ticket(workload.read_attempts()[NAME][0].marker)
    count(workload)
    workload.delete_transactions()

    assert (service.tickets, notes) == ({}, [])


def test_losses_are_attributed_to_the_takeover_or_to_what_followed(service: TicketService, tmp_path: Path) -> None:
    """One record is lost at the takeover, one file returns with its site, and one record is lost at the failback."""
    workload = build_workload(service, tmp_path, [])
    write(workload, 4)
    del service.tickets[1]
    file = service.files.pop(2)
    workload.count_before_rejoin({NAME: time.monotonic()})
    write(workload, 2, "b")
    service.files[2] = file
    del service.tickets[6]
    records, files, _ = count(workload)

    assert [records[name] for name in ("lost", "missing_before", "recovered", "lost_later")] == [2, 1, 0, 1]
    assert [files[name] for name in ("lost", "missing_before", "recovered", "lost_later")] == [0, 1, 1, 0]


def test_resumed_run_reads_back_and_does_not_count_its_own_deletions(service: TicketService, tmp_path: Path) -> None:
    """The first process is killed in the middle of a line, and the second after it has deleted the records."""
    write(build_workload(service, tmp_path, []), 3)
    with (tmp_path / RECEIPTS_FILE).open("ab") as file:
        file.write(b'\n{"application":"roads-ti')
    second = build_workload(service, tmp_path, [])
    write(second, 2, "b")
    del service.tickets[1]
    count(second)
    second.delete_transactions()
    records, _, control = count(build_workload(service, tmp_path, []))

    assert service.tickets == {}
    assert (records["acknowledged"], records["lost"], records["unverified"], control) == (5, 1, 0, "missing")


def test_transactions_without_receipts_are_not_checked(service: TicketService, tmp_path: Path) -> None:
    """Negative control for a resumed run: without the file, nothing is taken for present."""
    write(build_workload(service, tmp_path, []), 2)
    (tmp_path / RECEIPTS_FILE).unlink()

    assert count(build_workload(service, tmp_path, []))[0]["unverified"] == 2


def test_later_cleanup_reads_each_record_again_before_deleting(service: TicketService, tmp_path: Path) -> None:
    """The run found all three records but could not delete them. Since then, a user's record has taken one ID."""
    first = build_workload(service, tmp_path, [])
    write(first, 3)
    count(first)
    service.tickets[3] = "a citizen's ticket"
    later = build_workload(service, tmp_path, [])
    assert len(later.list_remaining()[NAME]) == 3
    later.delete_leftovers()

    assert (service.tickets, later.list_remaining()) == ({3: "a citizen's ticket"}, {})


def test_unanswered_writes_are_deleted_once_the_probe_can_look_them_up(service: TicketService, tmp_path: Path) -> None:
    """One of the two took effect. Without a lookup, the note says what the probe lacks."""
    notes: list[Text] = []
    first = build_workload(service, tmp_path, notes)
    service.down_until_s = math.inf
    write(first, 2)
    service.down_until_s = 0.0
    service.add_ticket("a citizen's ticket")
    service.add_ticket(first.list_remaining()[NAME][0])
    first.delete_leftovers()
    assert (len(service.tickets), "`cleanup`" in notes[-1].en) == (2, True)

    write(first, 1, "answered")
    lookup = {"get": "/find/{mark}", "contains": "{mark}", "keep": {"id": "0.id"}}
    later = build_workload(service, tmp_path, [], cleanup=[lookup, {"delete": "/tickets/{id}"}])
    later.delete_leftovers()
    assert (service.tickets, later.list_remaining()) == ({1: "a citizen's ticket"}, {})
