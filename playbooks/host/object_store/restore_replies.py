"""The replies to the calls about files, which both the controller and the code that uses Swift import."""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass(frozen=True)
class FileHistory:
    """The `bytes` and `limit` of a history, and the `earliest` Unix time that it can restore, if it keeps any."""

    bytes: int
    limit: int
    earliest: float | None


@dataclass(frozen=True)
class FileComparison:
    """How many files are in each state, some `examples` with theirs, and the `bytes` that a restore copies.

    `changes` also counts directories. `began` is the server's time before it listed the files.
    """

    same: int
    changed: int
    bytes: int
    examples: dict[str, str] = field(default_factory=dict)
    missing: int = 0
    new: int = 0
    changes: int = 0
    overwrites: bool = False
    began: float = 0


@dataclass(frozen=True)
class CopiedFiles:
    """How many `files` were copied, and how many were not for lack of an approval."""

    files: int
    unrestored: int = 0
