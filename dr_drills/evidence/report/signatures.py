"""Verifies the approvals in a journal: their signatures, and that each signer was on the signed approvers list."""

from base64 import b64decode
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from dr_drills.evidence.approvals.approvers import Approvers
from dr_drills.evidence.approvals.approvers_file import get_signature_namespace
from dr_drills.evidence.approvals.signing import find_signing_key
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.verify import JournalFinding
from govcloud.errors import OutsideFailed
from govcloud.text import Text
from health.verdicts import Verdict


def verify_approval_signatures(events: Iterable[Event], supervisor: str = "") -> Iterator[JournalFinding]:
    """Verify each approval, and the approvers list recorded with it, using ssh-keygen.

    `supervisor` is the fingerprint of the key that must have signed the list; without it, any valid signature is
    accepted. Expiry dates and party membership are not checked again: that was done when the approval was used.
    """
    cloud = ""
    for event in events:
        cloud = cloud or str(event.data.get("cloud", ""))
        for approval in _list_signed_items(event):
            try:
                problem = next(_find_problems(approval, cloud, supervisor), None)
            except OutsideFailed as error:
                yield JournalFinding("V13", Verdict.UNKNOWN, event.seq + 1, error.what)
                continue
            if problem:
                yield JournalFinding(problem[0], Verdict.FAIL, event.seq + 1, problem[1])


def _list_signed_items(event: Event) -> Iterator[Mapping[str, Any]]:
    """Yield the signed items of an event: a plan approval, or break-glass signatures."""
    if event.kind == EventKind.APPROVAL and event.data.get("signature"):
        yield event.data
    yield from event.data.get("signatures") or ()


def _read_list(listed: Mapping[str, Any]) -> bytes:
    """Return the bytes that the supervising party signed. They are recorded apart if they are not UTF-8."""
    with suppress(KeyError, ValueError):
        return b64decode(str(listed["list_base64"]))
    return str(listed.get("list")).encode(errors="replace")


def _find_problems(approval: Mapping[str, Any], cloud: str, supervisor: str) -> Iterator[tuple[str, Text]]:
    key, who = approval.get("key"), str(approval.get("who"))
    statement = str(approval.get("statement", "")).encode(errors="replace")
    if find_signing_key(statement, str(approval.get("signature"))) != key or not key:
        yield "V13", Text("the approval is not signed with the key it names", "批准并非由其所列密钥签名")
    listed: Mapping[str, Any] = approval.get("approvers") or {}
    if not listed.get("party"):
        if supervisor:
            yield "V14", Text(f"{who} was not on a list signed by a supervising party", f"监督方未将 {who} 列入名单")
        return
    text = _read_list(listed)
    signer = find_signing_key(text, str(listed.get("signature")), get_signature_namespace(cloud))
    if signer is None or signer != listed.get("key"):
        yield "V14", Text("the approvers list does not match its signature", "批准人名单与签署时不符")
    elif supervisor not in {"", signer}:
        yield (
            "V14",
            Text(
                f"the approvers list was signed by an unexpected key, {signer}",
                f"批准人名单由非预期的密钥 {signer} 签署",
            ),
        )
    elif not any(entry.key == key and who in entry.names for entry in Approvers(text).entries):
        yield "V14", Text(f"{who} is not on the list of approvers", f"{who} 不在批准人名单上")
