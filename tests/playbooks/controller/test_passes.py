"""Independent plays run at the same time, but never two on one host."""

from pathlib import Path

from playbooks.controller.passes import schedule_plays
from playbooks.controller.plays import Play


def build_play(name, stage="", track=""):
    return Play(name, Path(name), ("all",), name, stage=stage, track=track)


BASE, LOGS = build_play("base"), build_play("logs")
ETCD, DATABASE = build_play("etcd", "platform", "database"), build_play("db", "platform", "database")
STORE = build_play("store", "platform", "store")


def schedule(**needed):
    stages = schedule_plays([BASE, ETCD, DATABASE, STORE, LOGS], needed)
    return [[(" ".join(play.name for play in one.plays), "".join(one.hosts)) for one in stage] for stage in stages]


def test_tracks_of_one_stage_run_side_by_side():
    """Plays without a stage run before or after all of them."""
    stages = schedule(a=[BASE, ETCD], b=[BASE, DATABASE, LOGS], c=[BASE, STORE])

    assert stages == [[("base", "abc")], [("etcd db", "ab"), ("store", "c")], [("logs", "b")]]


def test_tracks_that_share_a_host_run_in_order():
    """They would compete for its package manager and its pending handlers."""
    assert schedule(a=[DATABASE, STORE], b=[STORE]) == [[("db store", "ab")]]


def test_plays_that_cannot_overlap_share_one_process():
    """A play that no host needs is left out."""
    assert schedule(a=[BASE, STORE], b=[LOGS]) == [[("base store logs", "ab")]]
