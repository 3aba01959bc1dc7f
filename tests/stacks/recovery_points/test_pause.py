import json
import os
import signal
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from threading import Thread

import pytest

from govcloud.polling import wait_until
from stacks.recovery_points import pause
from tests.stacks.recovery_points.fake_site import FakeSite, refuse


class Watched:
    """The watchdog's loop in a thread, with a paused server. The lab tests the real process."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.site = FakeSite("east", folder, folder)
        self.server = self.site.add_server(status="PAUSED")
        reader, writer = os.pipe()
        self.input, self.parent = os.fdopen(reader), os.fdopen(writer, "w", buffering=1)
        monkeypatch.setattr(sys, "stdin", self.input)
        monkeypatch.setattr(signal, "signal", lambda *_: None)
        monkeypatch.setattr(pause, "OpenStackSiteApi", lambda *_: self.site)
        monkeypatch.setattr(pause, "IN_FLIGHT_S", 0.01)
        self.thread = Thread(target=pause.watch_pauses)
        self.thread.start()

    def tell(self, *order: object) -> None:
        self.parent.write(json.dumps([self.server["id"], *order]) + "\n")

    def end(self) -> str:
        self.parent.close()
        self.thread.join(30)
        self.input.close()
        return self.server["status"]


@pytest.fixture
def watched(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    yield (watched := Watched(tmp_path, monkeypatch))
    watched.end()


def test_pause_ends_on_time_while_the_command_hangs(watched: Watched) -> None:
    began = time.monotonic()
    watched.tell("east", "entry", 0.3)

    assert wait_until(lambda: watched.server["status"] == "ACTIVE", 30, 0.01)
    assert time.monotonic() - began >= 0.3


def test_pause_ends_when_the_command_dies_although_nova_fails_at_first(watched: Watched) -> None:
    failures = [refuse(503, "unavailable")] * 2

    def fail_twice(*_: str) -> None:
        if failures:
            raise failures.pop()

    watched.site.before = fail_twice
    watched.tell("east", "entry", 3600)

    assert (watched.end(), failures) == ("ACTIVE", [])


def test_owners_later_pause_is_left_alone(watched: Watched) -> None:
    watched.tell("east", "entry", 3600)
    watched.tell()

    assert watched.end() == "PAUSED"
