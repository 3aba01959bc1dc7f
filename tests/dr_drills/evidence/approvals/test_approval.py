"""Tests which approvals, signed with real keys, are accepted and which are rejected."""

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
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.approvals.conftest import read_public_key

PLAN, TOPOLOGY = "a" * 64, "b" * 64
REQUIRED = ApprovalRequirement("quanzhou", PLAN, TOPOLOGY, frozenset({"lin.wei"}))


def sign_as(keys: Callable[[str], Path], who: str = "chen.jing", **changes: str) -> Approval:
    return sign_approval(replace(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, who), **changes), keys(who))


def list_approvers(keys: Callable[[str], Path], *names: str) -> Approvers:
    return parse_approvers(*(f"{name} {read_public_key(keys(name))}" for name in names))


def parse_approvers(*lines: str) -> Approvers:
    return Approvers("".join(f"{line}\n" for line in lines).encode())


def verify(keys: Callable[[str], Path], approval: Approval) -> VerifiedApproval:
    return verify_approval(approval, list_approvers(keys, "chen.jing", "lin.wei"))


def test_valid_approval_is_accepted_and_names_its_key(keys: Callable[[str], Path], tmp_path: Path) -> None:
    """An approval read back from a file keeps its signer, key fingerprint and plan digest."""
    path = tmp_path / "a.approval"
    path.write_text(sign_as(keys).text, encoding="utf-8")
    verified = verify(keys, read_approval(path))

    require_valid_approval(verified, REQUIRED, datetime.now(UTC))
    assert verified.who == "chen.jing"
    assert verified.key == compute_fingerprint(read_public_key(keys("chen.jing")))
    assert verified.document()["plan_sha256"] == PLAN


@pytest.mark.parametrize(
    ("required", "later", "keyword"),
    [
        (replace(REQUIRED, plan_sha256="c" * 64), timedelta(), "plan"),
        (replace(REQUIRED, topology_sha256="c" * 64), timedelta(), "topology"),
        (replace(REQUIRED, cloud="fuzhou"), timedelta(), "quanzhou"),
        (replace(REQUIRED, operators=frozenset({"chen.jing"})), timedelta(), "operator"),
        (REQUIRED, timedelta(hours=25), "24"),
        (REQUIRED, timedelta(hours=-1), "24"),
    ],
)
def test_stale_or_self_signed_approval_is_rejected(
    keys: Callable[[str], Path], required: ApprovalRequirement, later: timedelta, keyword: str
) -> None:
    """The error gives the reason, and its fix names the plan that needs approval."""
    with pytest.raises(GateRefused, match=f": .*{keyword}") as refused:
        require_valid_approval(verify(keys, sign_as(keys)), required, datetime.now(UTC) + later)

    assert refused.value.code == "approval-rejected"
    assert required.plan_sha256 in refused.value.fix.en


def test_approval_signed_with_the_operators_key_is_rejected(keys: Callable[[str], Path]) -> None:
    """Listing the operator's key under another name does not make a second person."""
    verified = verify(keys, sign_as(keys))

    with raises_code(GateRefused, "approval-rejected", match="key"):
        require_valid_approval(verified, replace(REQUIRED, own_keys=frozenset({verified.key})), None)


@pytest.mark.parametrize(
    "lines",
    [
        ("lin.wei {lin}", "li.na {lin}"),
        ("lin.wei {lin}", "lin.wei {other}", "li.na {other}", "li.na {lin}"),
        ("lin.wei@office {lin}", "lin.wei@bureau {lin}"),
    ],
)
def test_approval_by_the_operator_under_another_entry_is_rejected(
    lines: tuple[str, ...], keys: Callable[[str], Path]
) -> None:
    """Entries that share a name or a key belong to one person."""
    people = {"lin": read_public_key(keys("lin.wei")), "other": read_public_key(keys("other"))}
    approvers = parse_approvers(*(line.format(**people) for line in lines))
    who = approvers.entries[-1].names[0]
    approval = sign_approval(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, who), keys("lin.wei"))

    with raises_code(GateRefused, "approval-rejected", match="operator"):
        require_valid_approval(verify_approval(approval, approvers), REQUIRED, datetime.now(UTC))


def test_approver_patterns_match_as_in_openssh(keys: Callable[[str], Path]) -> None:
    """The list may name people by a pattern or in quotes."""
    approval = sign_approval(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, "chen@gov.example"), keys("chen.jing"))

    require_valid_approval(
        verify_approval(approval, parse_approvers(f'"*@gov.example" {read_public_key(keys("chen.jing"))}')),
        REQUIRED,
        datetime.now(UTC),
    )
    with raises_code(GateRefused, "approver-not-authorized"):
        verify_approval(approval, parse_approvers(f"*@other.example {read_public_key(keys('chen.jing'))}"))


def test_approval_with_a_key_shared_with_the_operator_is_rejected(keys: Callable[[str], Path]) -> None:
    """Two names that share a key count as one person."""
    shared = parse_approvers(f"chen.jing,lin.wei {read_public_key(keys('chen.jing'))}")

    with raises_code(GateRefused, "approval-rejected", match="operator"):
        require_valid_approval(verify_approval(sign_as(keys), shared), REQUIRED, datetime.now(UTC))


def test_approval_used_by_another_run_is_rejected(keys: Callable[[str], Path]) -> None:
    """An approval is valid for one run only."""
    verified = verify(keys, sign_as(keys))

    with raises_code(GateRefused, "approval-rejected", match="used"):
        require_valid_approval(verified, replace(REQUIRED, used=[verified.approval.statement]), datetime.now(UTC))


def test_approval_with_a_modified_statement_is_rejected(keys: Callable[[str], Path]) -> None:
    """Replacing the plan digest invalidates the signature."""
    approval = sign_as(keys, plan_sha256="d" * 64)
    forged = replace(approval, statement=approval.statement.replace("d" * 64, PLAN))

    assert find_signing_key(approval.statement.encode(), approval.signature) is not None
    assert find_signing_key(forged.statement.encode(), forged.signature) is None
    with raises_code(GateRefused, "approval-signature-invalid"):
        verify(keys, forged)


def test_approval_with_an_unlisted_key_is_rejected(keys: Callable[[str], Path]) -> None:
    """Neither an unlisted name nor a listed name with another key is accepted."""
    stranger = sign_approval(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, "mallory"), keys("mallory"))
    impostor = sign_approval(ApprovalStatement.new("quanzhou", PLAN, TOPOLOGY, "chen.jing"), keys("mallory"))

    for approval in (stranger, impostor):
        with raises_code(GateRefused, "approver-not-authorized"):
            verify(keys, approval)


def test_approval_with_an_expired_key_is_rejected(keys: Callable[[str], Path]) -> None:
    """The approvers file sets the expiry date of each key."""
    expired = parse_approvers(f'chen.jing valid-before="20200101" {read_public_key(keys("chen.jing"))}')

    with raises_code(GateRefused, "approver-not-authorized", match="2020-01-01"):
        verify_approval(sign_as(keys), expired)


@pytest.mark.parametrize("text", ["", "[]", "{}", "\xff", json.dumps({"statement": 1}), "[" * 100000])
def test_malformed_approval_file_is_invalid_input(tmp_path: Path, text: str) -> None:
    """A file that is not an approval raises another error than a rejected approval."""
    path = tmp_path / "a.approval"
    path.write_text(text, encoding="latin-1")

    with pytest.raises(InputInvalid):
        read_approval(path)


def test_statement_with_a_bad_digest_or_name_is_invalid() -> None:
    """A typing error is reported before anything is signed."""
    for plan, who in (("a1b2", "chen.jing"), (PLAN, "*"), (PLAN, "-f")):
        with pytest.raises(InputInvalid):
            ApprovalStatement.new("quanzhou", plan, TOPOLOGY, who)


def test_approvers_file_next_to_the_topology_takes_precedence(tmp_path: Path) -> None:
    """A missing file and a file that others can write are both refused."""
    topology, home = tmp_path / "city.yaml", tmp_path / "home"
    home.mkdir()
    with raises_code(GateRefused, "approvers-file-missing"):
        find_approvers_file(topology, home)
    (home / "approvers").touch(0o600)
    assert find_approvers_file(topology, home) == home / "approvers"
    (tmp_path / "city.approvers").touch(0o644)
    assert find_approvers_file(topology, home) == tmp_path / "city.approvers"
    (tmp_path / "city.approvers").chmod(0o666)
    with raises_code(GateRefused, "approvers-file-writable"):
        find_approvers_file(topology, home)
