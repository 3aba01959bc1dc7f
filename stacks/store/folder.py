"""The files of a cloud's folder that its operators share: read whole, written whole, merged with what others did."""

from __future__ import annotations

import os
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from govcloud.home import write_durably
from stacks.engine.journal import STATE_SUFFIXES
from stacks.store.history import TOGETHER

Files = Mapping[str, str]
"""Names of contents by path in the folder."""
Stamp = tuple[int, int, int]
OWN = frozenset({"lock", "shared.json", "replaced", "installed-packages.txt"})
"""What belongs to this machine alone, wherever it lies in the folder."""
_UNFINISHED = (".new", ".tmp")
_SEALED = ("salt", "secrets.json")
_READS = 20
_NONE: tuple[Stamp | None, str] = (None, "")


@dataclass(frozen=True)
class Merged:
    """`take` is what others changed, None for a file they removed; `clash` is what was changed here as well."""

    take: Mapping[str, str | None]
    clash: tuple[str, ...] = ()


def group_of(path: str) -> tuple[str, ...]:
    """Return the files that are only right together with this one."""
    folder, _, name = path.partition("/")
    if path in _SEALED:
        return _SEALED
    if folder in {"states", "records"} and name.endswith(STATE_SUFFIXES):
        stack = name.rpartition(".")[0]
        return (*(f"states/{stack}{suffix}" for suffix in STATE_SUFFIXES), f"records/{stack}.json")
    return (path,)


def merge(base: Files, here: Files, there: Files) -> Merged:
    """Return what has to change here for a machine that last shared `base`; where both sides changed, theirs stands."""
    take: dict[str, str | None] = {}
    clash: list[str] = []
    for group in {group_of(path) for path in {*base, *here, *there}}:
        was, mine, theirs = ([files.get(path) for path in group] for files in (base, here, there))
        if theirs in (mine, was):
            continue
        take |= {path: new for path, old, new in zip(group, mine, theirs, strict=True) if new != old}
        if mine != was:
            clash += [path for path, old in zip(group, mine, strict=True) if old]
    return Merged(take, tuple(sorted(clash)))


class Folder:
    """`keep` names a content and puts it where others find it; a file is read again only when it has changed."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self._known: dict[str, tuple[Stamp | None, str]] = {}

    def files(self, keep: Callable[[bytes], str]) -> dict[str, str]:
        """Return what is in the folder now; files that are only right together are of one moment."""
        stamps = {group: [self._stamp(path) for path in group] for group in {group_of(path) for path in self._paths()}}
        changed = [group for group, now in stamps.items() if now != [self._known.get(path, _NONE)[0] for path in group]]
        with ThreadPoolExecutor(TOGETHER) as pool:
            for found in pool.map(lambda group: self._read(group, keep), changed):
                self._known |= found
        known = {path: self._known.get(path, _NONE) for group in stamps for path in group}
        return {path: name for path, (stamp, name) in sorted(known.items()) if stamp}

    def forget(self, stored: Container[str]) -> None:
        """Look again at files whose contents are not among those that are `stored`."""
        self._known = {path: known for path, known in self._known.items() if known[1] in stored}

    def _paths(self) -> Iterator[str]:
        for folder, folders, names in os.walk(self.root):
            folders[:] = [name for name in folders if name not in OWN]
            for name in names:
                path = Path(folder, name)
                if name not in OWN and not name.endswith(_UNFINISHED) and path.is_file() and not path.is_symlink():
                    yield str(path.relative_to(self.root))

    def _read(self, group: tuple[str, ...], keep: Callable[[bytes], str]) -> dict[str, tuple[Stamp | None, str]]:
        for _ in range(_READS):
            stamps = [self._stamp(path) for path in group]
            data = [self._data(path) for path in group]
            if [self._stamp(path) for path in group] == stamps:
                names = ["" if content is None else keep(content) for content in data]
                return dict(zip(group, zip(stamps, names, strict=True), strict=True))
        # It is being written without a pause: what was whole the last time is told until then.
        return {}

    def _stamp(self, path: str) -> Stamp | None:
        try:
            found = (self.root / path).stat()
        except FileNotFoundError:
            return None
        return found.st_ino, found.st_size, found.st_mtime_ns

    def _data(self, path: str) -> bytes | None:
        try:
            return (self.root / path).read_bytes()
        except FileNotFoundError:
            return None

    def set_aside(self, paths: Iterable[str], to: Path) -> None:
        """Copy files to a folder of this machine."""
        for path in paths:
            write_durably(to / path, (self.root / path).read_bytes())

    def take(self, changes: Mapping[str, bytes | None]) -> None:
        """Write what others changed, and remove what they removed; of a stack its checkpoint first, its record last.

        Ended in between, a stack is told to be incomplete, never taken for an older one.
        """
        for path in sorted(changes, reverse=True):
            data = changes[path]
            if data is None:
                (self.root / path).unlink(missing_ok=True)
            else:
                write_durably(self.root / path, data)
