"""Tests that the newest journal head is sent to each destination, with a limited number of retries."""

from dr_drills.evidence.journal.head_replicator import ATTEMPTS, HeadReplicator
from dr_drills.evidence.journal.heads import build_head
from tests.dr_drills.evidence.journal.test_verify import build_chain


class FlakyDestination:
    """A head destination whose first calls fail."""

    name = "busy"

    def __init__(self, failures: int) -> None:
        self.failures, self.calls = failures, 0

    def put(self, name: str, text: str) -> None:
        self.calls += 1
        if self.calls <= self.failures:
            raise TimeoutError("timed out")


def replicate_head(destination: FlakyDestination) -> tuple[str, ...]:
    """Return the destinations that have the head after all attempts."""
    replicator = HeadReplicator([destination])
    replicator.put(build_head(build_chain(3)))
    try:
        return replicator.flush(10)
    finally:
        replicator.close(0)


def test_failing_destination_is_retried() -> None:
    """The head arrives on the last attempt."""
    destination = FlakyDestination(ATTEMPTS - 1)
    assert replicate_head(destination) == ("busy",)
    assert destination.calls == ATTEMPTS


def test_destination_that_keeps_failing_is_given_up() -> None:
    """It is tried ATTEMPTS times."""
    destination = FlakyDestination(ATTEMPTS + 1)
    assert replicate_head(destination) == ()
    assert destination.calls == ATTEMPTS
