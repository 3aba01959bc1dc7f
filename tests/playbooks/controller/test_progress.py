"""Progress is counted per play and per host."""

from playbooks.controller.events import PlayStarted, TaskOutcome, TaskResult, TaskStarted
from playbooks.controller.progress import PlayBoard


def board() -> PlayBoard:
    return PlayBoard([("Base", 2), ("Etcd", 1)], ["a", "b"])


def test_all_plays_wait_before_the_run() -> None:
    """All plays are there from the start."""
    assert [(play.name, play.hosts, play.state) for play in board().plays()] == [
        ("Base", 2, "waiting"),
        ("Etcd", 1, "waiting"),
    ]


def test_tasks_count_for_the_running_play() -> None:
    """A task counts for its play and its host; a skipped one for neither."""
    shown = board()
    shown.handle_event(PlayStarted("Base"))
    shown.handle_event(TaskStarted("Install"))
    shown.handle_event(TaskResult("a", "Install", TaskOutcome.CHANGED))
    shown.handle_event(TaskResult("b", "Install", TaskOutcome.OK))
    shown.handle_event(TaskResult("b", "Start", TaskOutcome.SKIPPED))

    base = shown.plays()[0]
    assert (base.state, base.now, base.ok, base.changed, base.failed) == ("running", "Install", 1, 1, ())
    assert (shown.hosts()["a"].changed, shown.hosts()["b"].ok) == (1, 1)


def test_failed_host_keeps_its_task_and_reason() -> None:
    """Play, task and reason stay with the host when the next play begins."""
    shown = board()
    shown.handle_event(PlayStarted("Base"))
    shown.handle_event(TaskResult("a", "Install", TaskOutcome.FAILED, "no room"))
    shown.handle_event(PlayStarted("Etcd"))

    host = shown.hosts()["a"]
    assert (host.failed, host.play, host.task, host.reason) == (True, "Base", "Install", "no room")
    assert [(play.state, play.failed) for play in shown.plays()] == [("done", ("a",)), ("running", ())]


def test_ignored_failure_counts_as_done() -> None:
    """If the role continues, the host has not failed."""
    shown = board()
    shown.handle_event(PlayStarted("Base"))
    shown.handle_event(TaskResult("a", "Look", TaskOutcome.IGNORED, "absent"))

    assert not shown.hosts()["a"].failed
    assert shown.plays()[0].failed == ()


def test_play_without_hosts_changes_nothing() -> None:
    """Ansible also reports plays without hosts."""
    shown = board()
    shown.handle_event(PlayStarted("Base"))
    shown.handle_event(PlayStarted("Nobody's"))
    shown.handle_event(PlayStarted("Etcd"))
    shown.end()

    assert [play.state for play in shown.plays()] == ["done", "done"]


def test_plays_of_different_tracks_count_separately() -> None:
    """The end of one track leaves the other running."""
    shown = board()
    shown.handle_event(PlayStarted("Base"), 0)
    shown.handle_event(PlayStarted("Etcd"), 1)
    shown.handle_event(TaskResult("a", "Install", TaskOutcome.CHANGED), 0)
    shown.handle_event(TaskResult("b", "Install", TaskOutcome.OK), 1)
    shown.end(0)

    assert [(play.state, play.ok, play.changed) for play in shown.plays()] == [("done", 0, 1), ("running", 1, 0)]
