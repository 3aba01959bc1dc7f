"""The progress lines of a restore."""

from types import SimpleNamespace

import pytest

from govcloud.text import Text
from operations.restore import progress
from playbooks.host.calls import Progress


def test_time_left_follows_the_rate_of_the_current_phase(monkeypatch: pytest.MonkeyPatch) -> None:
    """There is no estimate before work has been seen, nor once the expected total has been passed."""
    lines, clock = list[Text](), [0]
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=lambda: clock[-1]))
    printer = progress.ProgressPrinter(lines.append, "db", {"a": Text("a", "a"), "b": Text("b", "b")})

    for now, phase, done in (
        (0, "a", 100),
        (1, "a", 101),
        (20, "a", 120),
        (21, "b", 0),
        (41, "b", 800),
        (61, "b", 1001),
    ):
        clock.append(now)
        printer(Progress(phase, done << 20, 1000 << 20))

    assert [line.en for line in lines] == [
        "db: a 100 / 1000 MB (0 s)",
        "db: a 120 / 1000 MB (20 s), about 15 min left in this step",
        "db: b 0 / 1000 MB (21 s)",
        "db: b 800 / 1000 MB (41 s), about 5 s left in this step",
        "db: b 1001 MB (61 s)",
    ]
