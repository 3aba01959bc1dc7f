"""What a member's agent decides: whether clients are admitted, and how the member gets back into a group."""

from dataclasses import replace

import pytest

from playbooks.host.mysql.group import (
    ALONE,
    AT_DR,
    Action,
    MemberStatus,
    decide,
    describe_absent,
    find_handover_obstacle,
    is_confirmed,
    is_contradicted,
    list_current_permits,
    may_serve,
)

NAMES = ["north", "south", "away"]
OLD, NEW = "00000001-0000-4000-8000-000000000000", "00000002-0000-4000-8000-000000000000"
RUNNING = {"was_running": True}


def build_offline(name, gtids=f"{OLD}:1-10", view=NAMES, **fields):
    return MemberStatus(name, name == "away", "OFFLINE", executed=gtids, transactions=gtids, last_view=view, **fields)


def build_online(name, primary="north", view=NAMES, gtids=f"{OLD}:1-10", group=OLD, **fields):
    own = build_offline(name, gtids, view, members=dict.fromkeys(view, "ONLINE"), primary=primary, **fields)
    return replace(own, state="ONLINE", group=group, is_writable=name == primary)


def decide_all(*members):
    return {
        own.name: decide(own, {one.name: one for one in members if one is not own}, NAMES).action for own in members
    }


def list_starters(*members):
    return [name for name, action in decide_all(*members).items() if action is Action.START_GROUP]


@pytest.mark.parametrize(
    ("name", "view", "permits", "serves"),
    [
        ("north", NAMES, [], True),
        ("north", ["north", "away"], [], True),
        ("north", ["north"], [], False),
        ("north", ["north"], [ALONE], True),
        ("away", NAMES, [], False),
        ("away", NAMES, [AT_DR], True),
        ("away", ["away"], [], False),
        ("away", ["away"], [AT_DR], False),
        ("away", ["away"], [ALONE, AT_DR], True),
    ],
)
def test_a_primary_serves_alone_or_at_the_dr_site_only_with_a_permit(name, view, permits, serves) -> None:
    """MySQL itself would accept writes in all of these cases."""
    assert may_serve(build_online(name, name, view, permits=permits)) is serves


def test_a_primary_that_was_frozen_is_not_confirmed() -> None:
    """It still believes in its old group, but the others have elected its successor."""
    stale, successor = build_online("north"), build_online("south", "south", ["south", "away"])
    assert not is_confirmed(stale, {"south": successor})
    assert is_confirmed(stale, {"south": build_online("south")})


def test_permits_end_with_their_reason() -> None:
    """A permit that stayed would let the DR member serve after some later failure, without an approval."""
    permits = [ALONE, AT_DR]
    assert list_current_permits(build_offline("away", permits=permits)) == permits
    assert list_current_permits(build_online("away", "away", permits=permits)) == [AT_DR]
    assert list_current_permits(build_online("away", "north", permits=permits)) == []


@pytest.mark.parametrize(("ends", "killed"), [("north south", "south"), ("north away", "away"), ("south away", "away")])
def test_one_replica_is_killed_when_one_link_is_cut(ends, killed) -> None:
    """The primary is at north, and is never the one."""
    cut = set(ends.split())
    members = [
        build_online(name, silent_s={other: 3.0 if {name, other} == cut else 0.2 for other in NAMES}) for name in NAMES
    ]
    assert [name for name, action in decide_all(*members).items() if action is Action.KILL] == [killed]


def test_no_replica_is_killed_when_the_primary_itself_is_gone() -> None:
    """Both are needed to elect its successor, even if one noticed the failure a little later."""
    members = (build_online("south", silent_s={"north": 2.6}), build_online("away", silent_s={"north": 1.5}))
    assert set(decide_all(*members).values()) == {Action.WAIT}


def test_the_member_with_the_newest_data_restarts_the_group() -> None:
    """A newer group counts for more than a longer history, which a takeover has given up."""
    longer, newer = f"{OLD}:1-50", f"{OLD}:1-10,{NEW}:1-2"
    assert list_starters(build_offline("north"), build_offline("south", longer), build_offline("away")) == ["south"]
    assert list_starters(build_offline("north", longer), build_offline("south"), build_offline("away", newer)) == [
        "away"
    ]
    assert list_starters(*(build_offline(name, "", []) for name in NAMES)) == ["north"]


@pytest.mark.parametrize(
    ("view", "north", "south", "starters"),
    [
        (NAMES, RUNNING, RUNNING, []),
        (NAMES[:2], {}, {}, []),
        (NAMES[:2], RUNNING, RUNNING, ["north"]),
        (NAMES[:2], {}, RUNNING, []),
        (NAMES[:2], {}, {**RUNNING, "saw_group_end": True}, ["north"]),
    ],
)
def test_two_members_restart_only_if_the_third_can_have_nothing_newer(view, north, south, starters) -> None:
    """It may have been in their group, have taken over while they were off, or have gone on with a reverted one."""
    members = build_offline("north", view=view, **north), build_offline("south", view=view, **south)
    assert list_starters(*members) == starters


def test_a_held_or_emptied_member_blocks_the_restart() -> None:
    """Either may have had the only copy of the last writes."""
    others = build_offline("south"), build_offline("away")
    assert list_starters(build_offline("north", is_held=True), *others) == []
    assert list_starters(build_offline("north", "", []), *others) == []


def test_a_survivor_restarts_alone_only_until_another_member_has_joined_it() -> None:
    """Afterwards that member may have gone on with the third."""
    assert list_starters(build_offline("away", view=["away"], permits=[ALONE, AT_DR], **RUNNING)) == ["away"]
    assert list_starters(build_offline("away", view=["away", "north"], permits=[ALONE, AT_DR], **RUNNING)) == []


def test_a_member_whose_server_does_not_answer_is_not_called_reverted() -> None:
    """Its transactions are unknown, as for some seconds after every hold."""
    assert build_offline("north", once_executed=f"{OLD}:1-11").is_reverted
    assert not MemberStatus("north", once_executed=f"{OLD}:1-11").is_reverted


def test_after_a_boot_a_permit_counts_only_if_no_member_has_newer_data() -> None:
    """The host may have come back from a snapshot, which has the permit of that time."""
    survivor = build_offline("away", f"{OLD}:1-10,{NEW}:1-5", ["away"], permits=[ALONE, AT_DR])
    north, south = (build_offline(name, is_held=True) for name in NAMES[:2])
    assert list_starters(survivor, north, south) == ["away"]
    assert list_starters(survivor, north) == []
    assert list_starters(survivor, north, build_offline("south", f"{OLD}:1-10,{NEW}:1-6", is_held=True)) == []


def test_a_primary_that_was_left_alone_gives_way_to_newer_data() -> None:
    """Otherwise the newer member could never join it."""
    alone = build_online("south", "south", ["south"])
    assert decide_all(alone, build_offline("north", f"{OLD}:1-12")) == {"south": Action.LEAVE, "north": Action.WAIT}
    assert decide_all(alone, build_offline("north")) == {"south": Action.WAIT, "north": Action.JOIN}


@pytest.mark.parametrize(
    ("group", "applied_at", "action"), [(NEW, 90, Action.WAIT), (NEW, 110, Action.COPY), (OLD, 90, Action.COPY)]
)
def test_a_member_with_newer_writes_rejoins_once_the_primary_cannot_get_them(group, applied_at, action) -> None:
    """A primary with a full volume may still commit them. The copy begins by saving them."""
    primary = build_online("away", "away", ["away"], f"{group}:1-5", group, is_serving=True, applied_at=applied_at)
    assert decide(build_offline("north", f"{NEW}:1-9", applied_at=100), {"away": primary}, NAMES).action is action


@pytest.mark.parametrize(
    ("own", "purged", "action"),
    [
        (f"{OLD}:1-8", "", Action.JOIN),
        (f"{OLD}:1-8", f"{OLD}:1-9", Action.COPY),
        (f"{OLD}:1-12", "", Action.COPY),
        (f"{OLD}:1-10,{NEW}:1-9", "", Action.WAIT),
    ],
)
def test_a_member_joins_or_copies_but_never_gives_up_newer_data(own, purged, action) -> None:
    """It copies if it has diverged, or if the primary no longer has the logs that it needs."""
    primary = build_online("away", "away", ["away"], f"{OLD}:1-10,{NEW}:1-5", NEW, purged=purged)
    assert decide(build_offline("north", own), {"away": primary}, NAMES).action is action


@pytest.mark.parametrize(
    ("north", "away", "expected"),
    [(False, False, True), (False, None, True), (False, True, False), (None, None, False)],
)
def test_a_member_is_contradicted_only_if_nobody_confirms_its_group(north, away, expected) -> None:
    """A member that does not answer says nothing. One that is known to be unreachable contradicts nothing."""
    own, answers = build_online("south"), {"north": north, "away": away}
    assert is_contradicted(own, answers) is expected
    assert not is_contradicted(replace(own, members={"south": "ONLINE", "north": "UNREACHABLE"}), answers)


def build_failed(name, failures=2, received=10, **fields):
    own = build_offline(name, f"{OLD}:1-{received}", applier_failures=failures, **fields)
    return replace(own, executed=f"{OLD}:1-7")


@pytest.mark.parametrize(
    ("south", "expected"),
    [
        ({"failures": 1}, (Action.JOIN, Action.WAIT)),
        ({}, (Action.COPY, Action.WAIT)),
        ({"failures": 0}, (Action.JOIN, Action.COPY)),
        ({"has_copy_failed": True}, (Action.COPY, Action.COPY)),
        ({"is_volume_full": True}, (Action.WAIT, Action.COPY)),
    ],
)
def test_replicas_that_cannot_apply_copy_the_primary_one_at_a_time(south, expected) -> None:
    """Each first tries to join once more. The DR member does not wait for one that cannot copy."""
    actions = decide_all(build_online("north", view=["north"]), build_failed("south", **south), build_failed("away"))

    assert (actions["south"], actions["away"]) == expected


@pytest.mark.parametrize(
    ("received", "was_running", "starter"), [(10, False, "south"), (11, True, "south"), (11, False, "north")]
)
def test_the_former_primary_restarts_a_group_whose_replicas_cannot_apply(received, was_running, starter) -> None:
    """After a boot it may be a snapshot, so it then must have all that they have received."""
    failed = (build_failed(name, received=received, **RUNNING) for name in ("north", "away"))

    assert list_starters(build_offline("south", was_running=was_running), *failed) == [starter]


@pytest.mark.parametrize(
    ("name", "fields", "blocks"),
    [("north", {"locked_table": "a.b"}, True), ("south", {"lag_s": 6}, True), ("away", {"lag_s": 600}, False)],
)
def test_a_handover_waits_only_for_the_primary_and_its_successor(name, fields, blocks) -> None:
    """The successor has to repeat a long ALTER TABLE after the primary has finished it."""
    members = {one: build_online(one, is_serving=one == "north", **fields if one == name else {}) for one in NAMES}

    assert find_handover_obstacle(members, "south") == (members[name] if blocks else None)


@pytest.mark.parametrize(("view", "is_absent"), [(NAMES, False), (["south", "away"], True)])
def test_a_member_is_absent_if_only_it_believes_that_it_is_online(view, is_absent) -> None:
    """A rolling restart that counted it would stop one of the last two members."""
    members = {name: build_online(name, "south", view, is_serving=name == "south") for name in ("south", "away")}
    members["north"] = build_online("north", "south")

    assert bool(describe_absent(members, NAMES)) is is_absent
    assert not describe_absent(members, ["away"])
