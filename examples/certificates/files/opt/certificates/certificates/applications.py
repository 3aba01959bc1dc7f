"""Certificate applications, their receipts, and receipt numbers."""

from __future__ import annotations

import re
import secrets
import unicodedata
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date, datetime, timedelta, timezone

from certificates.words import KINDS

# Omits the easily misread I, L, O and U. Its length is prime, so the check letter detects any single wrong character.
ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXY"
KEY = re.compile(r"[A-Za-z0-9_-]{8,64}")
NUMBER = re.compile(rf"\d{{8}}-[{ALPHABET}]{{10}}-[{ALPHABET}]")
MAX_FIELD_LENGTH = 60
BEIJING = timezone(timedelta(hours=8))
UNREADABLE = frozenset({"Cc", "Cf", "Cs", "Co", "Cn", "Zl", "Zp"})


@dataclass(frozen=True)
class Application:
    """An application for a certificate. `kind` is a key of KINDS; `key` is the idempotency key."""

    key: str
    kind: str
    applicant: str
    contact: str = ""
    scan: str = ""


@dataclass(frozen=True)
class Receipt:
    """The receipt for a stored certificate application; `site` and `time` are where and when it was received."""

    number: str
    kind: str
    applicant: str
    state: str
    site: str
    time: datetime
    repeated: bool = False
    scan: str = ""
    key: str = ""

    def has_key(self, key: str) -> bool:
        """Return whether the application was submitted with this idempotency key."""
        return bool(key) and secrets.compare_digest(key.encode(), self.key.encode())

    def shows_scan_to(self, key: str) -> bool:
        """Return whether `key` grants access to the application's scanned document.

        The receipt number alone is not enough, because a scan identifies a person.
        """
        return bool(self.scan) and self.has_key(key)


@dataclass(frozen=True)
class Refused(Exception):
    """The request is invalid. `fields` names the reasons, each a key of REFUSALS."""

    fields: tuple[str, ...]


def is_printable(text: str) -> bool:
    return len(text) <= MAX_FIELD_LENGTH and not any(unicodedata.category(letter) in UNREADABLE for letter in text)


def read_application(fields: Mapping[str, object], key: str = "") -> Application:
    """Validate the submitted `fields` and return the certificate application.

    Its idempotency key is the argument `key`, else the field `key`, else a new random key. Raises Refused listing every
    invalid field.
    """
    texts = {
        name: value.strip() if isinstance(value := fields.get(name, ""), str) else None
        for name in ("kind", "applicant", "contact", "key")
    }
    name, contact = texts["applicant"], texts["contact"]
    key = key or texts["key"] or ("" if texts["key"] is None else secrets.token_urlsafe(18))
    wrong = {
        "kind": texts["kind"] not in KINDS,
        "applicant": not name or not is_printable(name),
        "contact": contact is None or not is_printable(contact),
        "key": not KEY.fullmatch(key),
        "scan": bool(fields.get("scan")),  # text where a file belongs
    }
    if any(wrong.values()):
        raise Refused(tuple(field for field, refused in wrong.items() if refused))
    return Application(key, str(texts["kind"]), str(name), str(contact))


def check_letter(text: str) -> str:
    """Return the check letter of `text`, which detects a mistyped character or two swapped ones."""
    values = (ALPHABET.index(letter) for letter in text if letter in ALPHABET)
    return ALPHABET[sum(position * value for position, value in enumerate(values, 1)) % len(ALPHABET)]


def new_number(day: date) -> str:
    """Return an unguessable receipt number: the date, 50 random bits and a check letter."""
    text = f"{day:%Y%m%d}-" + "".join(secrets.choice(ALPHABET) for _ in range(10))
    return f"{text}-{check_letter(text)}"


def read_number(text: str) -> str:
    """Return the normalised receipt number in `text`, or "" if it is not a valid one."""
    spelled = text.strip().upper().replace("O", "0").replace("I", "1").replace("L", "1")
    is_valid = NUMBER.fullmatch(spelled) and check_letter(spelled[:-2]) == spelled[-1]
    return spelled if is_valid else ""


def mask_name(name: str) -> str:
    """Mask all but the first character of a name, because anyone who has the number can see a receipt."""
    return name[:1] + "*" * min(len(name) - 1, 2)
