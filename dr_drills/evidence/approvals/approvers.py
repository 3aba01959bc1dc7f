"""The approvers list (OpenSSH allowed_signers format): who may approve, with which key, until when."""

from base64 import b64encode
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from hashlib import sha256
from typing import Any

from dr_drills.evidence.approvals.signing import compute_fingerprint
from govcloud.allowed_signers import LINE_FORM, SignerLine, split_lines
from govcloud.errors import GateRefused
from govcloud.text import Text


@dataclass(frozen=True)
class ApproverEntry:
    """One line of the approvers list that has a key, with its names and the key's fingerprint. It may be invalid."""

    line: SignerLine
    names: tuple[str, ...]
    key: str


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
        lines = split_lines(self.text)
        return tuple(
            ApproverEntry(one, one.names, key) for one in lines if (key := compute_fingerprint(one.public_key))
        )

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
            f"{self.where} 未经签署：可能由演练操作员自行写入（见 docs/zh/go-live.md#批准人）",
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

    def list_signers(self, at: datetime) -> Iterator[tuple[str, str]]:
        """Yield each name and key whose approval would be accepted at that time."""
        for entry in self.entries:
            for name in entry.names:
                if not entry.line.find_obstacle(name, at) and not self.find_broken_rule(name, entry.key):
                    yield name, entry.key

    def find_broken_rule(self, who: str, key: str) -> Text | None:
        """Return which of the further rules for a signed list keeps `who` from approving with `key`, if any."""
        if not self.party:
            return None
        lines = [entry.line for entry in self.entries if entry.key == key and who in entry.names]
        if not lines:
            return _describe_unlisted_key(who)
        if any(line.never_expires(who) for line in lines):
            return Text(f"{who} is listed without an expiry date (valid-before)", f"{who} 未注明有效期（valid-before）")
        if who.partition("@")[2] not in self.parties:
            return Text(
                f"{who} does not belong to a party that supervises or uses the cloud (expected NAME@PARTY)",
                f"{who} 不属于监督方或使用方（姓名@单位）",
            )
        return None

    def explain_rejection(self, who: str, key: str, now: datetime) -> Text:
        """Return why ssh-keygen does not accept `key` for `who`, by the line that was meant to allow it."""
        for line in split_lines(self.text):
            has_key, has_name = compute_fingerprint(line.public_key) == key, who in line.names
            is_suspect = has_key or has_name or not line.public_key
            why = line.find_obstacle(who, now) if has_key and has_name else is_suspect and line.find_error()
            if why:
                return Text(
                    f"{who} may not approve; line {line.number} of the approvers file: {why.en}",
                    f"{who} 无权批准；批准人文件第 {line.number} 行：{why.zh}",
                )
        return _describe_unlisted_key(who)

    def build_refusal(self, why: Text) -> GateRefused:
        names = ", ".join(dict.fromkeys(name for entry in self.entries for name in entry.names)) or "-"
        fix = Text(
            f"check the keys and expiry dates in the approvers file, which lists {names}; {LINE_FORM.en}",
            f"请核对批准人文件中的密钥及其期限（已列出：{names}）；{LINE_FORM.zh}",
        )
        return GateRefused(why, code="approver-not-authorized", where=self.where, fix=fix)

    def document(self) -> dict[str, Any]:
        """Return the approvers list as JSON for the journal. A signed list is included in full for later checks."""
        facts = {"sha256": self.sha256, "party": self.party, "key": self.key}
        text = self.text.decode("utf-8", "replace")
        # The signature covers the bytes, which a comment in another encoding keeps the text from giving back.
        exact = {} if text.encode() == self.text else {"list_base64": b64encode(self.text).decode()}
        return {**facts, "list": text, **exact, "signature": self.signature} if self.party else facts


def _describe_unlisted_key(who: str) -> Text:
    return Text(f"the signing key is not listed for {who}", f"签名所用的密钥不属于 {who}")


def strip_party(name: str) -> str:
    """Return the NAME part of NAME@PARTY."""
    return name.partition("@")[0]
