"""A patch is kept once its service is healthy, and undone only where its own host is the one that fails."""

from __future__ import annotations

from functools import partial
from threading import Event
from types import SimpleNamespace

import pytest

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from operations.maintenance.patches import patch_host
from operations.maintenance.rollout import roll_out_change
from tests.dr_drills import city
from tests.dr_drills.city import REMOTE, STANDBY, well
from tests.inventories.recorded import quanzhou
from tests.operations.maintenance.test_restart_order import STOPPED, Scripted, now

WHY = Text("it failed", "失败")


def patched(after, error=None, *, interrupt=False):
    """Patch two standbys; return the rollout and the verbs that the hosts were given."""
    turns, verbs, stop = Scripted(now(well()), now(after)), [], Event()
    turns.cloud.opened = SimpleNamespace(register=quanzhou())

    def run(host, words, _):
        verbs.append((host, words[1]))
        if interrupt:
            stop.set()
        if error and words[1] == "apply":
            raise error
        return '{"packages": ["libc6"]}' if words[1] == "apply" else ""

    return roll_out_change(
        turns, [REMOTE, STANDBY], partial(patch_host, turns, SimpleNamespace(run=run), stop), stop
    ), verbs


def test_hosts_are_patched_one_after_the_other():
    """The leader of the DR site follows the replica."""
    made, verbs = patched(well())

    assert verbs == [(host, verb) for host in (STANDBY, REMOTE) for verb in ("apply", "done")]
    assert (made.exit_code, made.waiting) == (0, [])


@pytest.mark.parametrize(
    ("after", "error", "undone"),
    [
        (STOPPED, None, True),
        (well(), OutsideFailed(WHY), True),
        (well(), NoAnswer(WHY), False),
        (city.dark("changle"), None, False),
    ],
)
def test_first_failure_ends_the_rollout(after, error, undone):
    """A lost site or a lost connection is not blamed on the patch."""
    made, verbs = patched(after, error)

    assert verbs == [(STANDBY, "apply"), *[(STANDBY, "undo")] * undone]
    assert (made.exit_code, len(made.waiting)) == (5, 2)


def test_interrupted_patch_can_still_be_undone():
    """It is not marked as done before its service was seen healthy."""
    made, verbs = patched(well(), interrupt=True)

    assert (made.exit_code, verbs) == (130, [(STANDBY, "apply")])
