"""Parses the approvers list (OpenSSH allowed_signers format): who may approve, with which key, until when."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from hashlib import sha256
from typing import Any

from dr_drills.evidence.approvals.signing import compute_fingerprint
from govcloud.errors import GateRefused
from govcloud.text import Text

ENTRY_PATTERN = re.compile(
    r'\s*(?P<names>"[^"]*"|[^\s"#]\S*)\s+(?:(?P<options>(?:[^\s"]|"[^"]*")+)\s+)?'
    r"(?P<key>(?:sk-)?(?:ssh|ecdsa)-\S+\s+[A-Za-z0-9+/]+=*)"
)
VALID_BEFORE_PATTERN = re.compile(r'valid-before="?(\d{8}(?:\d{4}(?:\d\d)?)?)(Z?)\b', re.IGNORECASE)
TIME_FORMATS_BY_LENGTH = {8: "%Y%m%d", 12: "%Y%m%d%H%M", 14: "%Y%m%d%H%M%S"}


@dataclass(frozen=True)
class ApproverEntry:
    """One line of the approvers list: names, key fingerprint and expiry time (None if the key never expires)."""

    names: tuple[str, ...]
    key: str
    until: datetime | None


@dataclass(frozen=True)
class Approvers:
    """A cloud's approvers list: the people who may approve a plan that can lose data, and their SSH keys.

    `text` is the list in OpenSSH's allowed_signers format. The organisation that supervises the cloud can sign it.
    `party` is then that organisation's name, and `key` identifies its signing key. Both are empty for an unsigned list.

    With a signed list, an approver must belong to one of `parties`, the organisations that supervise or use the cloud.
    This keeps the organisation that operates the cloud from approving its own plans.
    """

    text: bytes
    where: str = ""
    party: str = ""
    key: str = ""
    signature: str = ""
    parties: frozenset[str] = frozenset()

    @cached_property
    def entries(self) -> tuple[ApproverEntry, ...]:
        return tuple(_parse_entries(self.text.decode("utf-8", "replace")))

    @property
    def sha256(self) -> str:
        return sha256(self.text).hexdigest()

    @property
    def trust_note(self) -> Text:
        """Return a note on how far the list can be trusted: who signed it, or that it is unsigned."""
        if self.party:
            return Text(f"approvers list signed by {self.party}", f"批准人名单：由 {self.party} 签署")
        return Text(
            f"{self.where} is unsigned, so the operator may have written it (docs/how-to/go-live.md#who-may-approve)",
            f"{self.where} 未经签署：可能由演练操作员自行写入（见 docs/how-to/go-live.md#who-may-approve）",
        )

    def find_identities(self, key: str, who: str) -> tuple[frozenset[str], frozenset[str]]:
        """Return all names and keys of a signer. Entries that share a name or a key belong to the same person."""
        names, keys, known = {who, strip_party(who)}, {key}, 0
        while len(names) + len(keys) > known:
            known = len(names) + len(keys)
            related = [
                entry for entry in self.entries if entry.key in keys or names & set(map(strip_party, entry.names))
            ]
            names |= {name for entry in related for whole in entry.names for name in (whole, strip_party(whole))}
            keys |= {entry.key for entry in related}
        return frozenset(names), frozenset(keys)

    def require_valid_key(self, who: str, key: str, now: datetime) -> None:
        """Raise GateRefused if the approvers list does not allow `who` to sign with `key`, e.g. as it has expired.

        OpenSSH makes some of the same checks later; these give clearer error messages.
        """
        expiries = [entry.until for entry in self.entries if entry.key == key and who in entry.names]
        last = max((end for end in expiries if end), default=None)
        expired_on = f"{last:%Y-%m-%d}" if last and last <= now and None not in expiries else ""
        signed = bool(self.party)
        checks = (
            (signed and not expiries, describe_unlisted_key(who)),
            (bool(expired_on), Text(f"{who}'s key expired on {expired_on}", f"{who} 的密钥已于 {expired_on} 过期")),
            (
                signed and None in expiries,
                Text(f"{who} is listed without an expiry date (valid-before)", f"{who} 未注明有效期（valid-before）"),
            ),
            (
                signed and who.partition("@")[2] not in self.parties,
                Text(
                    f"{who} does not belong to a party that supervises or uses the cloud (expected NAME@PARTY)",
                    f"{who} 不属于监督方或使用方（姓名@单位）",
                ),
            ),
        )
        if why := next((why for wrong, why in checks if wrong), None):
            raise self.build_refusal(why)

    def build_refusal(self, why: Text) -> GateRefused:
        names = ", ".join(dict.fromkeys(name for entry in self.entries for name in entry.names)) or "-"
        fix = Text(
            f"check the keys and expiry dates in the approvers file; it lists: {names}",
            f"有效密钥及其期限见批准人文件：{names}",
        )
        return GateRefused(why, code="approver-not-authorized", where=self.where, fix=fix)

    def document(self) -> dict[str, Any]:
        """Return the approvers list as JSON for the journal. A signed list is included in full for later checks."""
        facts = {"sha256": self.sha256, "party": self.party, "key": self.key}
        text = self.text.decode("utf-8", "replace")
        return {**facts, "list": text, "signature": self.signature} if self.party else facts


def describe_unlisted_key(who: str) -> Text:
    return Text(f"the signing key is not listed for {who}", f"签名所用的密钥不属于 {who}")


def strip_party(name: str) -> str:
    """Return the NAME part of NAME@PARTY."""
    return name.partition("@")[0]


def _parse_entries(text: str) -> Iterator[ApproverEntry]:
    for match in filter(None, map(ENTRY_PATTERN.match, text.splitlines())):
        key, until = compute_fingerprint(match["key"]), VALID_BEFORE_PATTERN.search(match["options"] or "")
        if key:
            yield ApproverEntry(
                tuple(match["names"].strip('"').split(",")), key, _parse_expiry(*until.groups()) if until else None
            )


def _parse_expiry(digits: str, zone: str) -> datetime:
    """Parse a valid-before timestamp as OpenSSH does: local time unless it ends with Z."""
    try:
        expiry = datetime.strptime(digits, TIME_FORMATS_BY_LENGTH[len(digits)])  # noqa: DTZ007 - the next line sets the time zone
        return expiry.replace(tzinfo=UTC) if zone else expiry.astimezone()
    except ValueError:
        return datetime.min.replace(tzinfo=UTC)
