"""One machine's turn at a cloud that several share: others wait, and its folder goes to the store as it changes."""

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
"""Seconds after which others may take the place of one that was not heard of."""
EVERY = 2.0
"""Seconds from one look at the folder to the next."""
KEPT = 20
"""How many versions a store keeps, one for each turn."""
_BEHIND = 10

Note = Callable[[Text], None]


@dataclass(frozen=True)
class News:
    """What others changed, None for a file they removed; `clash` was changed here as well."""

    changes: Mapping[str, bytes | None]
    clash: tuple[str, ...]


class Copy:
    """A cloud's folder on this machine, and what is known of the one in the store."""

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
            raise silent(missing[0], "a newer version is displacing this one")
        return News({path: contents[name] if name else None for path, name in found.take.items()}, found.clash)

    def take(self, news: News) -> None:
        """Write what others changed; where both sides did, theirs stands and ours is kept beside it."""
        if news.clash:
            aside = self._folder.root / "replaced" / f"{datetime.now(UTC):%Y%m%dT%H%M%S}"
            self._folder.set_aside(news.clash, aside)
            self.note(_clashed(news.clash, aside))
        self._folder.take(news.changes)

    def _base(self, last: Version) -> Version:
        """Return the version that both had; one that was being given when its giver died counts if it arrived."""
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
        """Return what is in the folder; its contents are in the store then."""
        return self._folder.files(self._keep)

    def _keep(self, data: bytes) -> str:
        name = self.history.name_of(data)
        if name not in self._stored:
            self.history.keep(name, data)
            self._stored.add(name)
        return name


class Turn:
    """Holds a cloud in the store from `begin` to `end`; `stop` is set when others may be at work on it."""

    def __init__(self, copy: Copy, holder: str, stop: Event) -> None:
        self._copy, self._stop = copy, stop
        self._me = Version(holder=holder, turn=secrets.token_hex(8), seat=copy.memory.name)
        self._last, self._heard = Version(), 0.0
        self._mine: list[int] = []
        self._lock, self._over, self._told = RLock(), Event(), False
        self._thread = Thread(target=self._keep_up, daemon=True)

    def begin(self) -> None:
        """Take the cloud and bring here what others changed. Raises GateRefused while another machine is at work."""
        self._copy.remember(self._copy.memory)  # what is left in the store by a killed one is known as this machine's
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
        """Raise GateRefused where a store that looks and writes in two steps let in another one as well."""
        there = self._copy.history.read(self._last.number)
        if there and there.turn != self._me.turn:
            self._mine.clear()
            raise _busy(there, LEASE)

    def share(self) -> None:
        """Give the store what is here now; tells where that fails, and goes on."""
        with self._lock:
            try:
                files = self._copy.files()
                if files != self._last.files or time.monotonic() - self._heard > LEASE / 4:
                    self._give(files, self._me.holder)
            except (GovcloudError, OSError) as error:
                self._trouble(error)

    def end(self) -> None:
        """Give the store the last of it and let others on."""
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
            with suppress(GovcloudError):  # the next turn tidies up
                older = self._copy.history.numbers()[: -KEPT - len(self._mine)]
                self._copy.history.drop([*older, *self._mine[:-1]])

    def _keep_up(self) -> None:
        while not self._over.wait(EVERY) and self._mine:
            self.share()

    def _give(self, files: Mapping[str, str], holder: str) -> None:
        """Add a version; what is given is written down before, so that a killed command knows what was its own."""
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
        """Add the next version; one of this turn whose answer was lost is followed, another's is not."""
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
        Text(f"another command is at work on this cloud: {who}", f"另一个命令正在操作该云：{who}"),
        where=last.seat.partition("@")[2],
        fix=Text(
            f"wait for it to end, then run again; if it died, its place is free in {left:.0f} s",
            f"请等待其结束后重试；若其已中断，{left:.0f} 秒后即可接手",
        ),
    )


def _died(last: Version, age: float) -> Text:
    return Text(
        f"taking the place of a command that was last heard of {age:.0f} s ago: {last.holder}. What it did in its last"
        " seconds may be missing here: govcloud drift finds it",
        f"接手 {age:.0f} 秒前失联的命令：{last.holder}。其最后几秒的操作可能未保存：可用 govcloud drift 查找",
    )


def _clashed(paths: tuple[str, ...], aside: Path) -> Text:
    some = ", ".join(paths[:3]) + (", …" if len(paths) > 3 else "")
    return Text(
        f"{some}: changed here and by others; theirs stands, what was here is in {aside}",
        f"{some}：本机与他人均有改动；以他人的为准，本机原内容保存在 {aside}",
    )


def _set_back(base: Version, last: Version) -> Text:
    return Text(
        f"the store is older than what is here ({last.number}, here {base.number}): it gets what is here",
        f"存储比本机副本旧（版本 {last.number}，本机 {base.number}）：以本机内容补齐",
    )


def _displaced(last: Version) -> Text:
    return Text(
        f"another machine has taken this cloud over, nothing new is started here: {last.holder or last.seat}",
        f"另一台机器已接手该云，本机不再开始新操作：{last.holder or last.seat}",
    )


def _goes_on(error: GovcloudError | OSError) -> Text:
    why = _reason(error)
    return Text(f"{why.en}; going on, what changes is kept here", f"{why.zh}；继续执行，改动保存在本机")


def _left_here(error: GovcloudError | OSError) -> Text:
    why = _reason(error)
    return Text(
        f"{why.en}; the last changes are on this machine only: its next command gives them to the store",
        f"{why.zh}；最后的改动仅在本机：下一条命令会补交给存储",
    )


_UNHEARD = Text(
    f"the store has not answered for {LEASE:.0f} s and others may take over: nothing new is started",
    f"存储已 {LEASE:.0f} 秒没有应答，他人可能接手：不再开始新操作",
)
