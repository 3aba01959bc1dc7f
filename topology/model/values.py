"""The typed scalars of the topology language: names, titles, durations, networks, ports."""

import re
from datetime import date
from ipaddress import IPv4Address, IPv4Network
from typing import Annotated, Any

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    PlainSerializer,
    StringConstraints,
    WithJsonSchema,
)
from pydantic.fields import FieldInfo
from pydantic_core import PydanticCustomError

from govcloud.text import Text

NAME_PATTERN = r"^[a-z][a-z0-9-]{0,30}$"
DURATION_PATTERN = r"^[0-9]{1,6}(s|m|h|d)$"
NETWORK_PATTERN = r"^[0-9.]{7,15}/[0-9]{1,2}$"
ADDRESS_PATTERN = r"^[0-9.]{7,15}$"
DAY_PATTERN = r"^[0-9]{4}-[0-9]{2}-[0-9]{2}$"
PARAMETER_PATTERN = r"^[A-Za-z0-9_./+-]{1,64}$"
_SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400}


class Strict(BaseModel):
    """Base of every topology object: immutable, and an unknown key is an error."""

    model_config = ConfigDict(extra="forbid", frozen=True, strict=False)


def _parse_duration(value: Any) -> Any:
    if not isinstance(value, str) or not re.fullmatch(DURATION_PATTERN, value):
        raise PydanticCustomError("duration", "a duration is a number with a unit, such as 30s, 15m, 4h or 7d")
    return int(value[:-1]) * _SECONDS[value[-1]]


def duration(seconds: int) -> str:
    """Format seconds in topology notation, using the largest whole unit: 90 -> 90s, 7200 -> 2h."""
    unit = next(u for u in ("d", "h", "m", "s") if seconds % _SECONDS[u] == 0 and (seconds or u == "s"))
    return f"{seconds // _SECONDS[unit]}{unit}"


def is_duration(info: FieldInfo) -> bool:
    """Return whether a field of the model is a Duration."""
    return any(getattr(mark, "func", None) is _parse_duration for mark in info.metadata)


def _parse_network(value: Any) -> Any:
    if isinstance(value, IPv4Network):
        return value
    try:
        if isinstance(value, str) and re.fullmatch(NETWORK_PATTERN, value):
            return IPv4Network(value)
    except ValueError:
        pass
    raise PydanticCustomError("network", "a network is its first address and prefix length, such as 10.64.0.0/12")


def _parse_address(value: Any) -> Any:
    if isinstance(value, IPv4Address):
        return value
    try:
        if isinstance(value, str) and re.fullmatch(ADDRESS_PATTERN, value):
            return IPv4Address(value)
    except ValueError:
        pass
    raise PydanticCustomError("address", "an address has four numbers, such as 192.0.2.10")


def _parse_date(value: Any) -> Any:
    if isinstance(value, date):
        return value
    try:
        if isinstance(value, str) and re.fullmatch(DAY_PATTERN, value):
            return date.fromisoformat(value)
    except ValueError:
        pass
    raise PydanticCustomError("day", "a date has the form YYYY-MM-DD, such as 2027-06-30")


def _reject_control_characters(value: str) -> str:
    if any(ord(c) < 32 or ord(c) == 127 for c in value):
        raise PydanticCustomError("control", "control characters are not allowed")
    return value


def _parameter_text(value: Any) -> Any:
    if isinstance(value, bool):
        return "on" if value else "off"
    return str(value) if isinstance(value, int | float) else value


Name = Annotated[str, StringConstraints(pattern=NAME_PATTERN)]
OpenStackName = Annotated[str, StringConstraints(pattern=r"^[^\u0000-\u001f\u007f{}]{1,255}$")]
"""The name or ID of an existing OpenStack resource, in the form that Nova, Neutron, Glance and Keystone accept."""
Title = Annotated[str, StringConstraints(min_length=1, max_length=200), AfterValidator(_reject_control_characters)]
Duration = Annotated[
    int,
    BeforeValidator(_parse_duration),
    PlainSerializer(duration, return_type=str, when_used="json"),
    WithJsonSchema({"type": "string", "pattern": DURATION_PATTERN, "examples": ["30s", "15m", "4h"]}),
]
Network = Annotated[
    IPv4Network,
    BeforeValidator(_parse_network),
    WithJsonSchema({"type": "string", "pattern": NETWORK_PATTERN, "examples": ["10.64.0.0/12"]}),
]
Address = Annotated[
    IPv4Address,
    BeforeValidator(_parse_address),
    WithJsonSchema({"type": "string", "pattern": ADDRESS_PATTERN, "examples": ["192.0.2.10"]}),
]
Day = Annotated[
    date,
    BeforeValidator(_parse_date),
    WithJsonSchema({"type": "string", "pattern": DAY_PATTERN, "examples": ["2027-06-30"]}),
]
Count = Annotated[int, Field(ge=0, le=1000, strict=True)]
Size = Annotated[int, Field(ge=0, le=1_000_000, strict=True)]
Positive = Annotated[int, Field(ge=1, le=10_000_000, strict=True)]
Port = Annotated[int, Field(ge=1, le=65535, strict=True)]
CloudEntry = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$")]
JUMP_PATTERN = r"^([A-Za-z0-9_][A-Za-z0-9._-]{0,63}@)?[A-Za-z0-9][A-Za-z0-9._-]{0,252}(:[0-9]{1,5})?$"
JumpHostAddress = Annotated[str, StringConstraints(pattern=JUMP_PATTERN)]
TimeServer = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$")]
PublicKey = Annotated[
    str,
    StringConstraints(pattern=r"^[a-z0-9@.-]{7,60} AAAA[A-Za-z0-9+/]{32,4000}={0,2}( [ -~]{0,100})?$"),
    Field(examples=["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI..."]),
]
EvidenceUrl = Annotated[
    str,
    StringConstraints(pattern=r"^(file|s3|postgresql)://[!-~]{1,400}$"),
    Field(examples=["file:///mnt/office/quanzhou"]),
]
Webhook = Annotated[
    str,
    StringConstraints(pattern=r"^https?://[A-Za-z0-9][A-Za-z0-9.-]{0,252}(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]{0,200})?$"),
    Field(examples=["http://10.250.0.20:8060/alerts"]),
]
ParameterName = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9_.]{0,62}$")]
ParameterValue = Annotated[
    str,
    StringConstraints(pattern=PARAMETER_PATTERN),
    BeforeValidator(_parameter_text),
    WithJsonSchema({"type": ["string", "number", "boolean"], "pattern": PARAMETER_PATTERN, "examples": ["64MB"]}),
]
"""The value of a PostgreSQL parameter, as text with no quotes, spaces or braces."""
Login = Annotated[str, StringConstraints(pattern=r"^[a-z_][a-z0-9_-]{0,31}$")]
Argument = Annotated[str, StringConstraints(pattern=r"^[^\u0000-\u001f\u007f]{1,255}$")]
CommandLine = Annotated[tuple[Argument, ...], Field(min_length=1, max_length=32)]
Schedule = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9 *:,./~-]{1,80}$")]
"""A systemd calendar expression."""
TimeZone = Annotated[
    str, StringConstraints(pattern=r"^[A-Za-z][A-Za-z0-9/_+-]{0,63}$"), Field(examples=["Asia/Shanghai"])
]


class Titles(Strict):
    """Display text in Chinese and English. It is never passed to external tools."""

    zh: Title | None = None
    en: Title | None = None

    def say(self, lang: str, default: str = "") -> str:
        """Return the title in `lang`, else in the other language, else `default`."""
        first, second = (self.zh, self.en) if lang == "zh" else (self.en, self.zh)
        return first or second or default

    def to_text(self, default: str) -> Text:
        """Return the title in both languages, with the same fallbacks as `say`."""
        return Text(self.say("en", default), self.say("zh", default))


DomainSuffix = Annotated[str, StringConstraints(pattern=r"^[a-z0-9-]+(\.[a-z0-9-]+)*$", max_length=253)]
