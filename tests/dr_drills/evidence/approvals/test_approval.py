"""Approvals with real keys: what counts, and what is refused with a reason."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from dr_drills.evidence.approvals.approval import (
    Approval,
    ApprovalRequirement,
    VerifiedApproval,
    read_approval,
    require_valid_approval,
    sign_approval,
    verify_approval,
)
from dr_drills.evidence.approvals.approvers import Approvers
from dr_drills.evidence.approvals.approvers_file import find_approvers_file
from dr_drills.evidence.approvals.signing import compute_fingerprint, find_signing_key
from dr_drills.evidence.approvals.statement import ApprovalStatement
from govcloud.errors import GateRefused, InputInvalid
from tests.dr_drills.evidence.approvals.conftest import public

PLAN, TOPOLOGY = "a" * 64, "b" * 64
DUE = ApprovalRequirement("quanzhou", PLAN, TOPOLOGY, frozenset({"lin.wei"}))


def signed(keys: Callable[[str], Path], who: str = "chen.jing", **changes: str) -> Approval:
    return sign_approval(replace(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, who), **changes), keys(who))


def allowed(keys: Callable[[str], Path], *names: str) -> Approvers:
    return listed(*(f"{name} {public(keys(name))}" for name in names))


def listed(*lines: str) -> Approvers:
    return Approvers("".join(f"{line}\n" for line in lines).encode())


def checked(keys: Callable[[str], Path], approval: Approval) -> VerifiedApproval:
    return verify_approval(approval, allowed(keys, "chen.jing", "lin.wei"))


def test_approval_of_a_second_person_counts_and_names_the_key(keys: Callable[[str], Path], tmp_path: Path) -> None:
    """What is written into a file and read again is the same, down to the key's fingerprint."""
    path = tmp_path / "a.approval"
    path.write_text(signed(keys).text, encoding="utf-8")
    found = checked(keys, read_approval(path))

    require_valid_approval(found, DUE, datetime.now(UTC))
    assert found.who == "chen.jing"
    assert found.key == compute_fingerprint(public(keys("chen.jing")))
    assert found.document()["plan_sha256"] == PLAN


@pytest.mark.parametrize(
    ("due", "later", "word"),
    [
        (replace(DUE, plan_sha256="c" * 64), timedelta(), "another plan"),
        (replace(DUE, topology_sha256="c" * 64), timedelta(), "another topology"),
        (replace(DUE, cloud="fuzhou"), timedelta(), "for the cloud quanzhou"),
        (replace(DUE, operators=frozenset({"chen.jing"})), timedelta(), "the operator"),
        (DUE, timedelta(hours=25), "good for 24 h"),
        (DUE, timedelta(hours=-1), "good for 24 h"),
    ],
)
def test_approval_that_is_stale_or_the_operators_own_is_refused(
    keys: Callable[[str], Path], due: ApprovalRequirement, later: timedelta, word: str
) -> None:
    """The message says what it is, and the way out names the plan that is due."""
    with pytest.raises(GateRefused, match=word) as refused:
        require_valid_approval(checked(keys, signed(keys)), due, datetime.now(UTC) + later)

    assert due.plan_sha256 in refused.value.fix.en


def test_approval_with_a_key_of_the_operators_own_is_refused(keys: Callable[[str], Path]) -> None:
    """Another name in the approvers file does not make a second person of him."""
    found = checked(keys, signed(keys))

    with pytest.raises(GateRefused, match="own"):
        require_valid_approval(found, replace(DUE, own_keys=frozenset({found.key})), None)


@pytest.mark.parametrize(
    "lines",
    [
        ("lin.wei {lin}", "li.na {lin}"),
        ("lin.wei {lin}", "lin.wei {other}", "li.na {other}", "li.na {lin}"),
        ("lin.wei@office {lin}", "lin.wei@bureau {lin}"),
    ],
)
def test_approval_by_the_operator_under_another_line_is_refused(
    lines: tuple[str, ...], keys: Callable[[str], Path]
) -> None:
    """However many keys and lines he has, he is one person."""
    people = {"lin": public(keys("lin.wei")), "other": public(keys("other"))}
    found = listed(*(line.format(**people) for line in lines))
    who = found.entries[-1].names[0]
    made = sign_approval(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, who), keys("lin.wei"))

    with pytest.raises(GateRefused, match="the operator"):
        require_valid_approval(verify_approval(made, found), DUE, datetime.now(UTC))


def test_approvers_by_a_pattern_count_as_openssh_has_it(keys: Callable[[str], Path]) -> None:
    """A list that names people by a pattern, or in quotes, goes on working."""
    made = sign_approval(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, "chen@gov.example"), keys("chen.jing"))

    require_valid_approval(
        verify_approval(made, listed(f'"*@gov.example" {public(keys("chen.jing"))}')), DUE, datetime.now(UTC)
    )
    with pytest.raises(GateRefused, match="not one of"):
        verify_approval(made, listed(f"*@other.example {public(keys('chen.jing'))}"))


def test_approval_whose_key_belongs_to_the_operator_too_is_refused(keys: Callable[[str], Path]) -> None:
    """A key that two names share is one person."""
    shared = listed(f"chen.jing,lin.wei {public(keys('chen.jing'))}")

    with pytest.raises(GateRefused, match="the operator"):
        require_valid_approval(verify_approval(signed(keys), shared), DUE, datetime.now(UTC))


def test_approval_that_another_run_had_is_refused(keys: Callable[[str], Path]) -> None:
    """One signature is for one run."""
    found = checked(keys, signed(keys))

    with pytest.raises(GateRefused, match="another run"):
        require_valid_approval(found, replace(DUE, used=[found.approval.statement]), datetime.now(UTC))


def test_approval_with_a_changed_word_is_forged(keys: Callable[[str], Path]) -> None:
    """A plan that was put in place of the signed one does not pass."""
    made = signed(keys, plan_sha256="d" * 64)
    forged = replace(made, statement=made.statement.replace("d" * 64, PLAN))

    assert find_signing_key(made.statement, made.signature) is not None
    assert find_signing_key(forged.statement, forged.signature) is None
    with pytest.raises(GateRefused, match="forged"):
        checked(keys, forged)


def test_approval_by_a_strangers_key_is_refused(keys: Callable[[str], Path]) -> None:
    """Neither a name that is not listed nor a listed name with another key counts."""
    stranger = sign_approval(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, "mallory"), keys("mallory"))
    posing = sign_approval(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, "chen.jing"), keys("mallory"))

    for made in (stranger, posing):
        with pytest.raises(GateRefused, match="not one of"):
            checked(keys, made)


def test_approval_after_the_keys_time_is_refused(keys: Callable[[str], Path]) -> None:
    """The approvers file says until when a key counts."""
    over = listed(f'chen.jing valid-before="20200101" {public(keys("chen.jing"))}')

    with pytest.raises(GateRefused, match="counted until 2020-01-01"):
        verify_approval(signed(keys), over)


@pytest.mark.parametrize("text", ["", "[]", "{}", "\xff", json.dumps({"statement": 1}), "[" * 100000])
def test_approval_file_with_anything_else_is_invalid(tmp_path: Path, text: str) -> None:
    """What is no approval is told apart from one that does not count."""
    path = tmp_path / "a.approval"
    path.write_text(text, encoding="latin-1")

    with pytest.raises(InputInvalid):
        read_approval(path)


def test_approval_of_no_digest_or_no_name_is_invalid() -> None:
    """A slip of the hand is told before anything is signed."""
    for plan, who in (("a1b2", "chen.jing"), (PLAN, "*"), (PLAN, "-f")):
        with pytest.raises(InputInvalid):
            ApprovalStatement.new("quanzhou", plan, TOPOLOGY, who)


def test_approvers_file_lies_with_the_topology_before_the_home(tmp_path: Path) -> None:
    """The reviewed one counts first; one that others may write counts nothing, and none at all says how to make one."""
    topology, home = tmp_path / "city.yaml", tmp_path / "home"
    home.mkdir()
    with pytest.raises(GateRefused, match="no approvers file"):
        find_approvers_file(topology, home)
    (home / "approvers").touch(0o600)
    assert find_approvers_file(topology, home) == home / "approvers"
    (tmp_path / "city.approvers").touch(0o644)
    assert find_approvers_file(topology, home) == tmp_path / "city.approvers"
    (tmp_path / "city.approvers").chmod(0o666)
    with pytest.raises(GateRefused, match="others"):
        find_approvers_file(topology, home)
