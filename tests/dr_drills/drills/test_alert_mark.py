"""The mark of a running drill, written by its real script into a folder that stands for a monitoring server."""

import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from dr_drills.drills import alert_mark
from dr_drills.drills.alert_mark import LIFETIME_S, mark_drill
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from govcloud.text import Text
from tests.playbooks.promtool import read_samples

RUN = 'it\'s "a" $(run) 100%'


class Servers:
    """Runs commands locally, except for the hosts in `down`."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.down = folder, set[str]()

    def run(self, host: str, argv: Sequence[str], seconds: float) -> str:
        if host in self.down:
            raise NoAnswer(Text("no route", "无应答"))
        return subprocess.run(argv, timeout=seconds, check=True, capture_output=True, text=True).stdout

    def read_remaining_s(self) -> float | None:
        series = 'govcloud_drill_mark_expiry_timestamp_seconds{drill="it\'s \\"a\\" $(run) 100%"}'
        value = read_samples(self.folder).get(series)
        return None if value is None else float(value) - time.time()


@pytest.fixture
def servers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setattr(alert_mark, "MARK_FILE", str(tmp_path / "mark.prom"))
    monkeypatch.setattr(alert_mark, "RENEW_INTERVAL_S", 0.02)
    return Servers(tmp_path)


def test_mark_of_a_finished_drill_is_left_to_expire(servers: Any) -> None:
    """The run's name reaches the file as data."""
    with mark_drill(servers, ["watch"], RUN, pytest.fail):  # type: ignore[arg-type]  # no warning is expected
        assert 0 < servers.read_remaining_s() <= LIFETIME_S

    assert 0 < servers.read_remaining_s() <= LIFETIME_S


def test_mark_ends_at_once_after_an_error(servers: Any) -> None:
    """No later renewal brings it back."""
    with pytest.raises(KeyboardInterrupt), mark_drill(servers, ["watch"], RUN, print):
        raise KeyboardInterrupt
    time.sleep(0.1)

    assert servers.read_remaining_s() <= 0


def test_unreachable_server_is_marked_when_it_returns(servers: Any) -> None:
    """The drill goes on with one warning."""
    notes: list[Text] = []
    servers.down.add("watch")
    with mark_drill(servers, ["watch"], RUN, notes.append):
        assert servers.read_remaining_s() is None
        servers.down.clear()
        assert wait_until(servers.read_remaining_s, 10, 0.02)

    assert len(notes) == 1
