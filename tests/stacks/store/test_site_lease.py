"""Tests of machines that hold different sites of one cloud, on three real folders."""

import json
import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from threading import Event
from unittest.mock import patch

import pytest

from govcloud.errors import GateRefused
from govcloud.home import get_state_directory
from stacks.rollout.recovery_lock import take_over_cloud_lock
from stacks.store import lease, replica, sharing
from stacks.store.sharing import hold_sites
from stacks.store.site_lease import SiteLease
from stacks.store.version import decode_version
from tests.stacks.store.operators import CLOUD, Operator

Team = list[Operator]


@pytest.fixture
def team(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fast_backend: None) -> Team:
    monkeypatch.setattr(lease, "PUSH_INTERVAL_S", 3600)
    replicas = [tmp_path / name for name in "abc"]
    for folder in replicas:
        folder.mkdir()
    return [Operator(tmp_path / name, {}).using(*replicas) for name in ("li", "wang", "chen")]


@contextmanager
def hold(operator: Operator, site: str, inputs: str = "", stop: Event | None = None) -> Iterator[SiteLease]:
    with ExitStack() as stack:
        with patch.dict(os.environ, operator.settings):
            home = get_state_directory(CLOUD, os.environ)
            held = stack.enter_context(hold_sites(home, (site,), inputs, lambda text: print(text.en), stop or Event()))
        yield held


def age_backend(root: Path, seconds: float) -> None:
    for path in root.glob("?/versions/*/*"):
        os.utime(path, (time.time(), path.stat().st_mtime - seconds))


@pytest.mark.slow
def test_racing_uploads_of_three_sites_all_arrive(team: Team, capsys: pytest.CaptureFixture[str]) -> None:
    """No machine gets a warning, and all of them use one salt."""

    def build(operator: Operator, held: SiteLease) -> None:
        for count in range(6):
            operator.path(f"{operator.home.name}.health").write_text(str(count))
            held.push()

    with ExitStack() as stack, ThreadPoolExecutor() as pool:
        list(pool.map(build, team, [stack.enter_context(hold(one, one.home.name)) for one in team]))

    assert capsys.readouterr().out == ""
    assert len({(one.folder / "salt").read_text() for one in team}) == 1
    for operator in team:
        assert (operator.work(), operator.states()) == ("", {"li": "5", "wang": "5", "chen": "5"})


def test_held_site_excludes_every_command_that_could_conflict(team: Team) -> None:
    """That is still so after the holder of another site has come and gone."""
    li, wang, chen = team
    with hold(li, "east"):
        with hold(wang, "west") as west, pytest.raises(GateRefused, match="must run alone"):
            west.extend_to_cloud()
        assert chen.work().startswith("backend-lease-held")
        assert chen.sync().startswith("backend-lease-held")
        with pytest.raises(GateRefused, match="--site east"), hold(wang, "east"):
            pass
        with pytest.raises(GateRefused, match="different topology"), hold(wang, "west", "edited"):
            pass
        wang.path("east.health").write_text("left by a killed command")
        with pytest.raises(GateRefused, match="never uploaded"), hold(wang, "west"):
            pass
    assert chen.work() == ""


def test_lease_on_the_whole_cloud_excludes_a_site(team: Team) -> None:
    """A lease that was extended to the whole cloud does so too."""
    li, wang, _ = team
    with li.holding(), pytest.raises(GateRefused, match="another command"), hold(wang, "west"):
        pass
    with hold(li, "east") as east:
        east.extend_to_cloud()
        with pytest.raises(GateRefused, match="another command"), hold(wang, "west"):
            pass


def test_release_that_ignores_claims_is_excluded_on_every_machine(team: Team) -> None:
    """That includes the machine that wrote the newest version, whose sync record it can still read."""
    li, wang, _ = team
    with hold(li, "east"):
        with hold(wang, "west"):
            pass
        assert "claims" not in json.loads((wang.folder / "shared.json").read_text())["shared"]
        with patch.object(replica, "decode_version", lambda parts: decode_version(parts[:2])):
            assert wang.work().startswith("backend-lease-held")


def test_uploads_of_another_site_do_not_keep_recovery_waiting(team: Team, tmp_path: Path) -> None:
    """A claim expires 30 s after its own last renewal. If its holder then continues, it stops and loses nothing."""
    (li, wang, chen), stop = team, Event()
    with hold(li, "east", stop=stop) as east:
        age_backend(tmp_path, 16)
        with hold(wang, "west"):
            pass
        age_backend(tmp_path, 16)
        assert chen.recover(fence="set").startswith("taking over")
        li.path("east.health").write_text("late")
        east.push()
        assert stop.is_set()
    assert (li.work(), chen.work(), chen.states()) == ("", "", {"fence": "set", "east": "late"})


def test_recovery_takes_the_sites_over(team: Team, monkeypatch: pytest.MonkeyPatch) -> None:
    """The build stops at its next upload."""
    (li, _, chen), stop = team, Event()
    monkeypatch.setattr(sharing.time, "sleep", lambda _: None)
    with hold(li, "east", stop=stop) as east:
        assert "backend-lease-held" in chen.recover()
        chen.run(take_over_cloud_lock)
        assert "backend-lease-held" not in chen.recover()
        li.path("east.health").write_text("late")
        east.push()
        assert stop.is_set()


def test_machine_of_a_killed_build_recovers_at_once(team: Team) -> None:
    """The local lock is free, which shows that the claim's command has ended."""
    with hold(team[0], "east"):
        assert team[0].recover() == ""


def test_build_that_cannot_write_locally_releases_its_site(team: Team) -> None:
    """Recovery does not have to wait for the claim to expire."""
    li, wang, _ = team
    wang.work(east="built")
    li.path("east").mkdir(parents=True)
    with pytest.raises(IsADirectoryError), hold(li, "east"):
        pass

    assert (wang.recover(), wang.states()) == ("", {"east": "built"})


def test_outage_longer_than_the_lease_stops_the_build(team: Team, tmp_path: Path) -> None:
    """The next command uploads what was missed."""
    (li, wang, _), stop = team, Event()
    with hold(li, "east", stop=stop) as east:
        for name in "ab":
            (tmp_path / name).rename(tmp_path / f"{name}.away")
        li.path("east.health").write_text("built")
        east.push()
        assert not stop.is_set()
        with patch.object(lease, "LEASE_TTL_S", 0):
            east.push()
        assert stop.is_set()
    for name in "ab":
        (tmp_path / f"{name}.away").rename(tmp_path / name)
    assert (li.work(), wang.work(), wang.states()) == ("", "", {"east": "built"})
