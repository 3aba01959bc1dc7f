"""The live status line of the departments' applications."""

from commands.drill.applications import format_application_status, summarize_application
from govcloud.text import Text
from tests.dr_drills.workloads.attempting import DOUBT, attempt

TITLE = Text("Hotline", "热线")
SLOW = [attempt(at, took_s=2.0) for at in range(8)]


def test_slow_application_is_failing_only_beyond_its_own_limit() -> None:
    """A failed attempt shows at once, with the time since the last success."""
    assert summarize_application(TITLE, SLOW, 12.0, 8.0).failing_s is None
    assert summarize_application(TITLE, SLOW, 18.0, 8.0).failing_s == 9.0
    assert summarize_application(TITLE, [*SLOW, attempt(9.5, DOUBT)], 10.0, 8.0).failing_s == 1.0


def test_status_of_many_applications_names_only_the_failing_ones() -> None:
    """A few applications are all named, in the reader's language."""
    good, bad = (
        summarize_application(TITLE, SLOW, 10.0, 8.0),
        summarize_application(Text("Tax", "税务"), SLOW, 30.0, 8.0),
    )
    few, many = format_application_status([good, bad]), format_application_status([*[good] * 9, bad])

    assert ("热线" in few.zh, "税务" in few.zh) == (True, True)
    assert ("Hotline" in many.en, "Tax" in many.en, "9/10" in many.en) == (False, True, True)


def test_failing_time_is_never_negative() -> None:
    """Attempts go on ending between reading the clock and reading the attempts."""
    assert summarize_application(TITLE, [*SLOW, attempt(9.0, DOUBT, took_s=0.5)], 8.1, 8.0).failing_s == 0.5
