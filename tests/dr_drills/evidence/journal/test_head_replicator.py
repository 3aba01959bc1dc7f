"""The newest head reaches every place that takes it; one that misses a call is asked again."""

from dr_drills.evidence.journal.head_replicator import ATTEMPTS, HeadReplicator
from dr_drills.evidence.journal.heads import build_head
from tests.dr_drills.evidence.journal.test_verify import chain


class Busy:
    """A place that fails its first calls."""

    name = "busy"

    def __init__(self, failures: int) -> None:
        self.failures, self.calls = failures, 0

    def put(self, name: str, text: str) -> None:
        self.calls += 1
        if self.calls <= self.failures:
            raise TimeoutError("timed out")


def settled(place: Busy) -> tuple[str, ...]:
    """Return who has the head after all attempts."""
    copies = HeadReplicator([place])
    copies.put(build_head(chain(3)))
    try:
        return copies.flush(10)
    finally:
        copies.close(0)


def test_place_that_misses_calls_is_asked_again() -> None:
    """The newest head arrives in the end."""
    place = Busy(ATTEMPTS - 1)
    assert settled(place) == ("busy",)
    assert place.calls == ATTEMPTS


def test_place_that_never_answers_is_given_up() -> None:
    """Nobody waits for it any longer."""
    place = Busy(ATTEMPTS + 1)
    assert settled(place) == ()
    assert place.calls == ATTEMPTS
