"""The agents' decisions for every combination of the members' data and states, judged by the true history."""

from dataclasses import replace
from functools import cache
from itertools import combinations, product

import pytest

from playbooks.host.mysql import group
from playbooks.host.mysql.group import ALONE, AT_DR, Action, decide, may_serve
from playbooks.host.mysql.gtids import create_group_name, subtract_gtids
from tests.playbooks.host.mysql.test_group import NAMES, NEW, OLD, build_offline, build_online, list_starters

EARLIER, NEWEST = f"{OLD}:1-10,{NEW}:1-10", f"{OLD}:1-10,{NEW}:1-20"
DATA = {"newest": NEWEST, "stale": EARLIER, "diverged": f"{OLD}:1-50", "reverted": EARLIER, "empty": ""}
IN_LAST_GROUP = {"newest", "reverted", "empty"}


def build_member(name, kind, view, **fields):
    permits = [ALONE, *([AT_DR] if name == "away" else [])] if len(view) == 1 else []
    return build_offline(name, DATA[kind], list(view), permits=permits, **fields)


def list_possible(name, kind, last_group):
    """Yield every status that a member with such data can have while no group runs. None is a lost host."""
    views = [view for size in (1, 2, 3) for view in combinations(NAMES, size) if name in view]
    # A snapshot has the records of any earlier time. The others' records are true, unless a new host has none.
    for view in {"newest": [last_group], "empty": [last_group, ()]}.get(kind, views):
        yield build_member(name, kind, view)
        if kind in IN_LAST_GROUP:
            yield build_member(name, kind, view, was_running=True, saw_group_end=True, once_executed=NEWEST)
        elif kind == "stale" and set(view) & set(last_group):  # it left a member that went on, and was never held
            yield build_member(name, kind, view, was_running=True, once_executed=EARLIER)
    yield build_offline(name, DATA[kind], is_held=True)
    yield None


@pytest.mark.slow
def test_no_group_starts_by_itself_without_the_newest_copy(monkeypatch) -> None:
    """That holds even if the newest copy is held or out of reach. Two groups never start."""
    for function in ("subtract_gtids", "count_gtids", "find_epoch"):
        monkeypatch.setattr(group, function, cache(getattr(group, function)))
    for combination in product(DATA, repeat=3):
        kinds = dict(zip(NAMES, combination, strict=True))
        last_group = [name for name in NAMES if kinds[name] in IN_LAST_GROUP]
        if "newest" not in kinds.values():
            continue
        for members in product(*(list_possible(name, kinds[name], last_group) for name in NAMES)):
            starters = list_starters(*filter(None, members))
            assert [kinds[name] for name in starters] in ([], ["newest"]), (kinds, members)
            is_intact = not {"reverted", "empty"} & set(kinds.values())
            if is_intact and all(one and one.state == "OFFLINE" and not one.is_held for one in members):
                assert starters, (kinds, members)


@pytest.mark.parametrize("chosen", NAMES)
def test_after_a_takeover_by_any_member_the_released_ones_rejoin(chosen) -> None:
    """A member joins without a copy, which would save its transactions first, only if the primary has them all."""
    for kinds in product(DATA, repeat=3):
        members = {name: build_member(name, kind, NAMES) for name, kind in zip(NAMES, kinds, strict=True)}
        survivor = build_member(chosen, kinds[NAMES.index(chosen)], [chosen], was_running=True)
        others = [one for one in members.values() if one.name != chosen]
        assert list_starters(survivor, *(replace(one, is_held=True) for one in others)) == [chosen]
        assert list_starters(survivor, *others) == [chosen], "released too early"

        name = create_group_name(NEWEST)
        gtids = f"{survivor.transactions},{name}:1-2"
        primary = build_online(chosen, chosen, [chosen], gtids, name, permits=survivor.permits)
        assert may_serve(primary)
        assert decide(primary, {one.name: one for one in others}, NAMES).action is Action.WAIT
        for one in others:
            expected = Action.COPY if subtract_gtids(one.transactions, gtids) else Action.JOIN
            assert decide(one, {chosen: primary}, NAMES).action is expected
