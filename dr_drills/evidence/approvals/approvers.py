"""Who may approve: the people of a list, each with his keys and the day until which they count; pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from hashlib import sha256
from typing import Any

from dr_drills.evidence.approvals.signing import fingerprint
from govcloud.errors import GateRefused
from govcloud.text import Text

LINE = re.compile(
    r'\s*(?P<names>"[^"]*"|[^\s"#]\S*)\s+(?:(?P<options>(?:[^\s"]|"[^"]*")+)\s+)?'
    r"(?P<key>(?:sk-)?(?:ssh|ecdsa)-\S+\s+[A-Za-z0-9+/]+=*)"
)
UNTIL = re.compile(r'valid-before="?(\d{8}(?:\d{4}(?:\d\d)?)?)(Z?)\b', re.IGNORECASE)
MOMENTS = {8: "%Y%m%d", 12: "%Y%m%d%H%M", 14: "%Y%m%d%H%M%S"}


@dataclass(frozen=True)
class Entry:
    """One line: the names that a key counts for, its fingerprint, and until when; None for always."""

    names: tuple[str, ...]
    key: str
    until: datetime | None


@dataclass(frozen=True)
class Approvers:
    """The text of a list; `party` supervises and has signed it with `key`, "" where nobody vouches for the list.

    `parties` are those whose people may be on a signed list: who operates does not agree with himself.
    """

    text: bytes
    where: str = ""
    party: str = ""
    key: str = ""
    signature: str = ""
    parties: frozenset[str] = frozenset()

    @cached_property
    def entries(self) -> tuple[Entry, ...]:
        return tuple(_entries(self.text.decode("utf-8", "replace")))

    @property
    def sha256(self) -> str:
        return sha256(self.text).hexdigest()

    @property
    def worth(self) -> Text:
        """Return what the list proves of who is on it."""
        if self.party:
            return Text(f"approvers: as {self.party} signed them", f"批准人名单：由 {self.party} 签署")
        return Text(
            f"nobody vouches for {self.where}: who runs the drill may have written it (docs/report.md#who-may-approve)",
            f"{self.where} 无人担保：可能由演练操作员自行写入（见 docs/report.md#who-may-approve）",
        )

    def holder(self, key: str, who: str) -> tuple[frozenset[str], frozenset[str]]:
        """Return every name and key of who signed with a key: lines that share a name or a key are one person's."""
        names, keys, known = {who, person(who)}, {key}, 0
        while len(names) + len(keys) > known:
            known = len(names) + len(keys)
            mine = [one for one in self.entries if one.key in keys or names & set(map(person, one.names))]
            names |= {name for one in mine for whole in one.names for name in (whole, person(whole))}
            keys |= {one.key for one in mine}
        return frozenset(names), frozenset(keys)

    def refuse(self, who: str, key: str, now: datetime) -> None:
        """Raise GateRefused when a key does not count for a name; what OpenSSH refuses as well is told better here."""
        ends = [one.until for one in self.entries if one.key == key and who in one.names]
        last = max((end for end in ends if end), default=None)
        over = f"{last:%Y-%m-%d}" if last and last <= now and None not in ends else ""
        signed = bool(self.party)
        rows = (
            (signed and not ends, stranger(who)),
            (bool(over), Text(f"{who}'s key counted until {over}", f"{who} 的密钥有效期至 {over}")),
            (
                signed and None in ends,
                Text(f"{who} is listed without a last day (valid-before)", f"{who} 未注明有效期（valid-before）"),
            ),
            (
                signed and who.partition("@")[2] not in self.parties,
                Text(
                    f"{who} is of no party that supervises or uses the cloud (NAME@PARTY)",
                    f"{who} 不属于监督方或使用方（姓名@单位）",
                ),
            ),
        )
        if why := next((why for wrong, why in rows if wrong), None):
            raise self.refusal(why)

    def refusal(self, why: Text) -> GateRefused:
        names = ", ".join(dict.fromkeys(name for one in self.entries for name in one.names)) or "-"
        fix = Text(
            f"the approvers file says whose keys count, and until when: {names}",
            f"有效密钥及其期限见批准人文件：{names}",
        )
        return GateRefused(why, where=self.where, fix=fix)

    def document(self) -> dict[str, Any]:
        """Return it as an event has it: a signed one whole, so that it can be checked without the file."""
        facts = {"sha256": self.sha256, "party": self.party, "key": self.key}
        text = self.text.decode("utf-8", "replace")
        return {**facts, "list": text, "signature": self.signature} if self.party else facts


def stranger(who: str) -> Text:
    return Text(f"the key that signed is not one of {who}'s", f"签名所用的密钥不属于 {who}")


def person(name: str) -> str:
    """Return who a name stands for, whatever party is named behind it."""
    return name.partition("@")[0]


def _entries(text: str) -> Iterator[Entry]:
    for found in filter(None, map(LINE.match, text.splitlines())):
        key, until = fingerprint(found["key"]), UNTIL.search(found["options"] or "")
        if key:
            yield Entry(tuple(found["names"].strip('"').split(",")), key, _moment(*until.groups()) if until else None)


def _moment(digits: str, zone: str) -> datetime:
    """Return a moment as OpenSSH reads it: in the machine's own time unless it ends with Z."""
    try:
        found = datetime.strptime(digits, MOMENTS[len(digits)])  # noqa: DTZ007 - its zone is given in the next line
        return found.replace(tzinfo=UTC) if zone else found.astimezone()
    except ValueError:
        return datetime.min.replace(tzinfo=UTC)
