"""One version of a cloud's shared state, with the ancestry that shows which earlier changes it contains."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace

MAX_ANCESTORS = 1000
"""The maximum number of earlier state-changing commands that a state version lists in its ancestry."""
_ANCESTRY_FIELDS = ("ancestry", "horizon", "unverified_until")


@dataclass(frozen=True)
class SiteClaim:
    """One command's lease on some sites, or on all if `sites` is empty. `inputs` is a hash of what it deploys.

    `renewed_in` is the number of the state version that last renewed it. The other fields are as in StateVersion.
    """

    sites: tuple[str, ...]
    inputs: str
    holder: str
    turn: str
    seat: str
    renewed_in: int = 0


@dataclass(frozen=True)
class StateVersion:
    """One version of a cloud's shared state. `files` maps paths in the state directory to content ids.

    `holder` describes the command that holds the lease, or is "" if none does. `turn` is the random id of that lease,
    and `seat` identifies the holder's machine.
    """

    number: int = 0
    files: Mapping[str, str] = field(default_factory=dict)
    holder: str = ""
    turn: str = ""
    seat: str = ""
    ancestry: Mapping[str, int] = field(default_factory=dict)
    """The changes that this version contains: for each lease id, the last version number in which it changed files."""
    horizon: int = 0
    """Changes up to this version number are too old to be listed in `ancestry`."""
    unverified_until: int = 0
    """The number of the newest ancestor stored in the old format 1, which records no ancestry.

    The ancestry up to that version is only inferred from the order of the versions.
    """
    claims: tuple[SiteClaim, ...] = ()
    """The commands that share the lease, each for its own sites."""

    @property
    def last_change(self) -> tuple[str, int]:
        """The lease id and version number of the newest change to `files`. Equal values mean equal files."""
        return max(self.ancestry.items(), key=lambda change: change[1], default=("", 0))

    def descends_from(self, other: StateVersion) -> bool:
        """Return whether the ancestry proves that this version contains all changes of `other`."""
        turn, number = other.last_change
        return self.ancestry.get(turn, 0) >= number

    def supersedes(self, other: StateVersion) -> bool:
        """Return whether this version may replace `other`: it descends from it, or `other` is too old to be listed."""
        return self.descends_from(other) or other.last_change[1] <= self.horizon

    def inherit_ancestry(self, parents: Iterable[StateVersion]) -> StateVersion:
        """Return this version with the ancestry of `parents` added to its own."""
        versions = (self, *parents)
        ancestry = dict(sorted((change for one in versions for change in one.ancestry.items()), key=lambda c: c[1]))
        changes = sorted(ancestry.items(), key=lambda change: change[1])
        dropped = [number for _, number in changes[:-MAX_ANCESTORS]]
        return replace(
            self,
            ancestry=dict(changes[-MAX_ANCESTORS:]),
            horizon=max([*dropped, *(one.horizon for one in versions)]),
            unverified_until=max(one.unverified_until for one in versions),
        )

    def mark_as_change(self) -> StateVersion:
        """Return this version with its own lease id and number in its ancestry, to record that it changed files."""
        return self.inherit_ancestry([StateVersion(ancestry={self.turn: self.number})])


NO_VERSION = StateVersion()


def encode_version(version: StateVersion) -> tuple[bytes, ...]:
    """Serialize a state version as JSON parts: the fields of the old format 1, the ancestry, and any claims."""
    fields = dict(vars(version))
    added = {name: fields.pop(name) for name in _ANCESTRY_FIELDS}
    claims = [asdict(claim) for claim in fields.pop("claims")]
    return tuple(json.dumps(part).encode() for part in (fields, added, claims) if part)


def decode_version(parts: Sequence[bytes]) -> StateVersion:
    """Parse a stored state version. In the old format 1 it has no ancestry part, and is its own only ancestor."""
    if len(parts) == 1:
        return upgrade_format_1(StateVersion(**json.loads(parts[0])))
    claims = (SiteClaim(**{**one, "sites": tuple(one["sites"])}) for part in parts[2:3] for one in json.loads(part))
    return StateVersion(**json.loads(parts[0]), **json.loads(parts[1]), claims=tuple(claims))


def upgrade_format_1(version: StateVersion) -> StateVersion:
    """Convert a state version from the old format 1, which has no ancestry, by making it its own only ancestor."""
    return replace(version.mark_as_change(), unverified_until=version.number) if version.number else version


def is_format_1(version: StateVersion) -> bool:
    return 0 < version.number == version.unverified_until
