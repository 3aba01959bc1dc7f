"""Records each restore or load while it changes live data, so that `status` and `recover` can report a killed one."""

import fcntl
import json
import shlex
import socket
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError
from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.locks import try_lock
from govcloud.text import Text

FOLDER, RECORD, LOCK = "unfinished-restores", "command.json", "lock"


class UnfinishedRestore(NamedTuple):
    """A restore or load of an application or service that began to change live data. `command` repeats it."""

    subject: str
    began: str
    controller: str
    command: str
    file: str

    @property
    def message(self) -> Text:
        return Text(
            f"a restore or load that began at {self.began} on {self.controller} has not finished, so the data may be "
            f"partly replaced. Repeat it, or accept the present data by deleting {self.file}",
            f"{self.began} 在 {self.controller} 上开始的恢复或载入未完成，数据可能只替换了一部分。"
            f"请重新执行；若接受现有数据，请删除 {self.file}",
        )

    def document(self) -> dict[str, Any]:
        return self._asdict() | {"message": self.message._asdict()}


def _hash_name(name: Sequence[str]) -> str:
    return sha256(json.dumps(name).encode()).hexdigest()[:8]


class RestoreMarker:
    """The record for an application or service, or for the `part` of its data that a command selects."""

    def __init__(self, home: StateDirectory, subject: str, *part: str) -> None:
        self._subject, self._is_whole = subject, not any(part)
        self._file = home.folder / FOLDER / _hash_name(subject) / _hash_name(part) / RECORD

    def exists(self) -> bool:
        return self._file.exists()

    def clear(self) -> None:
        """Remove the record. A restore of all the data also settles those of its parts."""
        for file in self._file.parents[1].glob(f"*/{RECORD}") if self._is_whole else [self._file]:
            file.unlink(missing_ok=True)

    @contextmanager
    def hold(self, verb: str, arguments: Sequence[str], is_partial: Callable[[GovcloudError], bool]) -> Iterator[None]:
        """Keep the record if the block is killed or interrupted, or fails with an error that `is_partial`."""
        began, existed = f"{datetime.now(UTC):%Y-%m-%d %H:%M:%S} UTC", self.exists()
        record = {"subject": self._subject, "began": began, "controller": socket.gethostname()}
        write_atomically(self._file, json.dumps({**record, "verb": verb, "arguments": arguments}))
        with self._file.with_name(LOCK).open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_SH)
            try:
                yield
            except GovcloudError as error:
                if not (existed or is_partial(error)):
                    self._file.unlink(missing_ok=True)
                raise
            self.clear()


def list_unfinished_restores(home: StateDirectory, topology: Path) -> tuple[UnfinishedRestore, ...]:
    """Return the records whose command is not running on this machine."""
    found = []
    for file in sorted((home.folder / FOLDER).glob(f"*/*/{RECORD}")):
        if _is_running(file):
            continue
        try:
            record = json.loads(file.read_bytes())
            command = shlex.join(["govcloud", *record["verb"].split(), str(topology), *record["arguments"]])
            facts = record["subject"], record["began"], record["controller"], command
        except FileNotFoundError:  # it has just finished
            continue
        except OSError, ValueError, KeyError, TypeError:
            facts = "?", "?", "?", ""
        found.append(UnfinishedRestore(*facts, str(file)))
    return tuple(found)


def _is_running(file: Path) -> bool:
    with suppress(OSError), file.with_name(LOCK).open() as lock:
        return not try_lock(lock.fileno())
    return False
