"""The lease that gives one machine exclusive use of a shared cloud, and the upload of its changes while it is held."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from threading import Event, RLock, Thread

from govcloud.errors import GateRefused, GovcloudError, of_system
from govcloud.text import Text
from stacks.store.folder import Folder, merge
from stacks.store.history import History, Version
from stacks.store.memory import Memory
from stacks.store.store import silent

LEASE = 30.0
"""Seconds without renewal after which another machine may take over the lease."""
EVERY = 2.0
"""Seconds between checks of the state directory for changes."""
KEPT = 20
"""The number of versions that the backend retains, one per lease."""
_BEHIND = 10

Note = Callable[[Text], None]


@dataclass(frozen=True)
class News:
    """Downloaded remote changes by path, with None for a deletion. `conflicts` also changed locally."""

    changes: Mapping[str, bytes | None]
    clash: tuple[str, ...]


class Copy:
    """A cloud's local state directory, together with its remote history and its sync record."""

    def __init__(self, history: History, folder: Path, memory: Memory, note: Note) -> None:
        self.history, self.memory, self.note = history, memory, note
        self._folder = Folder(folder)
        self._stored: set[str] = set()

    def news(self, last: Version) -> News:
        """Fetch what others changed up to the `last` version."""
        self._stored = set(self.history.stored())
        base = self._base(last)
        if last.number < base.number:
            self.note(_set_back(base, last))
        if last.number < base.number or not last.files:
            return News({}, ())
        found = merge(base.files, self._folder.files(self.history.name_of), last.files)
        self._folder.forget(self._stored)
        contents = self.history.contents(name for name in found.take.values() if name)
        if missing := [path for path, name in found.take.items() if name and name not in contents]:
            raise silent(missing[0], "this version is being replaced by a newer one")
        return News({path: contents[name] if name else None for path, name in found.take.items()}, found.clash)

    def take(self, news: News) -> None:
        """Apply remote changes. In a conflict, the remote file wins and the local file is backed up."""
        if news.clash:
            aside = self._folder.root / "replaced" / f"{datetime.now(UTC):%Y%m%dT%H%M%S}"
            self._folder.set_aside(news.clash, aside)
            self.note(_clashed(news.clash, aside))
        self._folder.take(news.changes)

    def _base(self, last: Version) -> Version:
        """Return the last synced version. An upload that was interrupted counts if it reached the backend."""
        given = self.memory.next
        if given.number > self.memory.shared.number and given.number <= last.number:
            there = last if last.number == given.number else self.history.read(given.number)
            if there and there.turn == given.turn:
                return given
        return self.memory.shared

    def remember(self, memory: Memory) -> None:
        self.memory = memory
        memory.save(self._folder.root)

    def files(self) -> Mapping[str, str]:
        """Upload any new contents and return the content id of each local file."""
        return self._folder.files(self._keep)

    def _keep(self, data: bytes) -> str:
        name = self.history.name_of(data)
        if name not in self._stored:
            self.history.keep(name, data)
            self._stored.add(name)
        return name


class Turn:
    """A lease on a cloud's shared state, held from `acquire` to `release`. `stop` is set if it may have been lost."""

    def __init__(self, copy: Copy, holder: str, stop: Event) -> None:
        self._copy, self._stop = copy, stop
        self._me = Version(holder=holder, turn=secrets.token_hex(8), seat=copy.memory.name)
        self._last, self._heard = Version(), 0.0
        self._mine: list[int] = []
        self._lock, self._over, self._told = RLock(), Event(), False
        self._thread = Thread(target=self._keep_up, daemon=True)

    def begin(self) -> None:
        """Acquire the lease and apply remote changes. Raises GateRefused if another machine holds it."""
        self._copy.remember(self._copy.memory)  # save the machine id first, to recognize our own lease after a crash
        last = self._copy.history.last()
        if last.holder and last.seat != self._me.seat:
            age = self._copy.history.age(last)
            if age < LEASE:
                raise _busy(last, LEASE - age)
            self._copy.note(_died(last, age))
        self._last = replace(last, number=max(last.number, self._copy.memory.next.number))
        if not self._add(last.files, self._me.holder):
            raise _busy(self._copy.history.last(), LEASE)
        try:
            news = self._copy.news(last)
            self._refuse_overtaken()
            self._copy.take(news)
            self._copy.remember(self._copy.memory.having(self._last))
        except BaseException:
            with suppress(GovcloudError):
                if self._mine:
                    self._add(last.files, "")
            raise
        self._thread.start()

    def _refuse_overtaken(self) -> None:
        """Raise GateRefused if a backend without atomic writes also granted the lease to another machine."""
        there = self._copy.history.read(self._last.number)
        if there and there.turn != self._me.turn:
            self._mine.clear()
            raise _busy(there, LEASE)

    def share(self) -> None:
        """Upload local changes and renew the lease. A failure is reported as a warning."""
        with self._lock:
            try:
                files = self._copy.files()
                if files != self._last.files or time.monotonic() - self._heard > LEASE / 4:
                    self._give(files, self._me.holder)
            except (GovcloudError, OSError) as error:
                self._trouble(error)

    def end(self) -> None:
        """Upload the final changes and release the lease."""
        self._over.set()
        self._thread.join()
        with self._lock:
            if not self._mine:
                return
            try:
                self._give(self._copy.files(), "")
            except (GovcloudError, OSError) as error:
                self._copy.note(_left_here(error))
                return
            with suppress(GovcloudError):  # the next lease holder prunes instead
                older = self._copy.history.numbers()[: -KEPT - len(self._mine)]
                self._copy.history.drop([*older, *self._mine[:-1]])

    def _keep_up(self) -> None:
        while not self._over.wait(EVERY) and self._mine:
            self.share()

    def _give(self, files: Mapping[str, str], holder: str) -> None:
        """Add a version. It is recorded locally first, so that the next command recognizes it after a crash."""
        memory = self._copy.memory
        self._copy.remember(replace(memory, next=replace(self._me, number=self._last.number + 1, files=files)))
        if not self._add(files, holder):
            self._mine.clear()
            self._stop.set()
            self._copy.note(_displaced(self._copy.history.last()))
            return
        self._copy.remember(memory.having(self._last))
        self._told = False
        if len(self._mine) > 2 * _BEHIND:
            self._copy.history.drop(self._mine[:_BEHIND])
            del self._mine[:_BEHIND]

    def _add(self, files: Mapping[str, str], holder: str) -> bool:
        """Add the next version, skipping our own writes whose response was lost. Return False on a conflict."""
        began = time.monotonic()
        new = replace(self._me, number=self._last.number + 1, files=files, holder=holder)
        while not self._copy.history.add(new):
            last = self._copy.history.last()
            if last.turn != self._me.turn:
                return False
            new = replace(new, number=last.number + 1)
        self._last, self._heard = new, began
        self._mine.append(new.number)
        return True

    def _trouble(self, error: GovcloudError | OSError) -> None:
        if not self._told:
            self._told = True
            self._copy.note(_goes_on(error))
        if time.monotonic() - self._heard > LEASE and not self._stop.is_set():
            self._stop.set()
            self._copy.note(_UNHEARD)


def _reason(error: GovcloudError | OSError) -> Text:
    known = of_system(error) if isinstance(error, OSError) else error
    return Text(known.say("en").partition("\n")[0], known.say("zh").partition("\n")[0])


def _busy(last: Version, left: float) -> GateRefused:
    who = last.holder or "?"
    return GateRefused(
        Text(f"another command is running on this cloud: {who}", f"另一个命令正在操作该云：{who}"),
        code="backend-lease-held",
        where=last.seat.partition("@")[2],
        fix=Text(
            f"wait for it to finish and try again; if it crashed, its lease expires in {left:.0f} s",
            f"请等待其结束后重试；若其已中断，{left:.0f} 秒后即可接手",
        ),
    )


def _died(last: Version, age: float) -> Text:
    return Text(
        f"taking over the expired lease of {last.holder}, last renewed {age:.0f} s ago. Its final changes may be"
        " missing from the state; run `govcloud drift` to find them",
        f"接手 {age:.0f} 秒前失联的命令：{last.holder}。其最后几秒的操作可能未保存：可用 govcloud drift 查找",
    )


def _clashed(paths: tuple[str, ...], aside: Path) -> Text:
    some = ", ".join(paths[:3]) + (", …" if len(paths) > 3 else "")
    return Text(
        f"{some}: changed both locally and remotely; using the remote version, the local one is saved in {aside}",
        f"{some}：本机与他人均有改动；以他人的为准，本机原内容保存在 {aside}",
    )


def _set_back(base: Version, last: Version) -> Text:
    return Text(
        f"remote state (v{last.number}) is older than local state (v{base.number}); uploading local state",
        f"远端状态（版本 {last.number}）比本机状态（版本 {base.number}）旧；正在上传本机状态",
    )


def _displaced(last: Version) -> Text:
    return Text(
        f"another machine took over the lease, so no new operations will start here: {last.holder or last.seat}",
        f"另一台机器已接手该云，本机不再开始新操作：{last.holder or last.seat}",
    )


def _goes_on(error: GovcloudError | OSError) -> Text:
    why = _reason(error)
    return Text(f"{why.en}; continuing, changes are saved locally", f"{why.zh}；继续执行，改动保存在本机")


def _left_here(error: GovcloudError | OSError) -> Text:
    why = _reason(error)
    return Text(
        f"{why.en}; the latest changes are only on this machine, and its next command will upload them",
        f"{why.zh}；最新的改动仅在本机，下一条命令会将其上传",
    )


_UNHEARD = Text(
    f"the state backend has not responded for {LEASE:.0f} s, so the lease has expired; no new operations will start",
    f"状态后端已 {LEASE:.0f} 秒没有响应，租约已过期；不再开始新操作",
)
