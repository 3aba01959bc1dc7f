"""Tests that a patch is kept once its service is healthy, and undone only if the patched host is the one that fails."""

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
from tests.operations.maintenance.test_restart_order import STOPPED, ScriptedCoordinator, build_restart_state

WHY = Text("it failed", "失败")


def patch_standbys(after, error=None, *, interrupt=False):
    """Patch two standbys, and return the rollout and the commands sent to the hosts."""
    coordinator, verbs, stop = ScriptedCoordinator(build_restart_state(well()), build_restart_state(after)), [], Event()
    coordinator.cloud.inventory = SimpleNamespace(registry=quanzhou())

    def run(host, argv, _):
        verbs.append((host, argv[1]))
        if interrupt:
            stop.set()
        if error and argv[1] == "apply":
            raise error
        return '{"packages": ["libc6"]}' if argv[1] == "apply" else ""

    return roll_out_change(
        coordinator, [REMOTE, STANDBY], partial(patch_host, coordinator, SimpleNamespace(run=run), stop), stop
    ), verbs


def test_hosts_are_patched_one_after_the_other():
    """The DR site's standby leader is patched after the replica."""
    rollout, verbs = patch_standbys(well())

    assert verbs == [(host, verb) for host in (STANDBY, REMOTE) for verb in ("apply", "done")]
    assert (rollout.exit_code, rollout.waiting) == (0, [])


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
    rollout, verbs = patch_standbys(after, error)

    assert verbs == [(STANDBY, "apply"), *[(STANDBY, "undo")] * undone]
    assert (rollout.exit_code, len(rollout.waiting)) == (5, 2)


def test_interrupted_patch_can_still_be_undone():
    """It is not marked as done before its service was seen healthy."""
    rollout, verbs = patch_standbys(well(), interrupt=True)

    assert (rollout.exit_code, verbs) == (130, [(STANDBY, "apply")])
