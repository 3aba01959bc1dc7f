"""Builds the stacks of govcloud's hosts first, so that they can be configured while other departments are built."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from stacks import names
from stacks.engine.events import RunOutcome
from stacks.rollout.plan import StackPlan
from stacks.rollout.progress import ProgressBoard
from stacks.rollout.run import JobResult, StackAction
from stacks.rollout.terminal import Terminal
from topology.model import Cloud

RunStacks = Callable[[Sequence[StackPlan], StackAction], list[JobResult]]


def build_hosts_first(
    cloud: Cloud,
    stacks: Sequence[StackPlan],
    run: RunStacks,
    action: StackAction,
    board: ProgressBoard,
    terminal: Terminal,
    on_hosts_built: Callable[[], None],
) -> list[JobResult]:
    """Build the stacks, and call `on_hosts_built` in this thread as soon as only stacks without hosts are left.

    It is not called if there is no such stack, or if a stack that the hosts need fails.
    """
    owners = {service.department for service in cloud.services.values()}
    awaited = {one.stack for one in stacks if names.parse_department(one.stack) in {None, *owners}}
    if not owners or len(awaited) == len(stacks):
        with terminal.watch(board):
            return run(stacks, action)
    woken = Event()

    def build(stack: StackPlan, stop: Event) -> RunOutcome:
        outcome = action(stack, stop)
        if outcome.ok:
            awaited.discard(stack.stack)
        if not awaited:
            woken.set()
        return outcome

    with ThreadPoolExecutor(1, "build") as pool:
        building = pool.submit(run, sorted(stacks, key=lambda one: one.stack not in awaited), build)
        building.add_done_callback(lambda _: board.finish())
        building.add_done_callback(lambda _: woken.set())
        with terminal.watch(board):
            woken.wait()
        if not awaited and not building.done():
            on_hosts_built()
        with terminal.watch(board):
            results = {result.plan.stack: result for result in building.result()}
    return [results[one.stack] for one in stacks]
