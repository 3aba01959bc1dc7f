"""The calls with which the controller restores a bucket or folder. Each can be stopped and repeated.

The controller imports this module and does not have Swift, so that is imported only when a call runs.
"""

from __future__ import annotations

import os
from abc import abstractmethod
from dataclasses import dataclass
from typing import TYPE_CHECKING

from playbooks.host.calls import Call, Channel, Reply
from playbooks.host.object_store.restore_replies import CopiedFiles, FileComparison, FileHistory
from playbooks.host.paths import OBJECT_STORE_PYTHON

if TYPE_CHECKING:
    from playbooks.host.object_store.restore import FileRestore


@dataclass(frozen=True)
class FileCall(Call[Reply]):
    """A call about the account `name`."""

    name: str
    interpreter = OBJECT_STORE_PYTHON

    def run(self, channel: Channel, /) -> Reply:
        os.environ["EVENTLET_NO_GREENDNS"] = "yes"
        from playbooks.host.object_store.restore import open_restore  # noqa: PLC0415 - see the module's docstring

        with open_restore(self.name, channel) as restore:
            return self.apply(restore)

    @abstractmethod
    def apply(self, restore: FileRestore, /) -> Reply: ...


@dataclass(frozen=True)
class DescribeHistory(FileCall[FileHistory]):
    """Asks how far back the files can be restored."""

    def apply(self, restore: FileRestore, /) -> FileHistory:
        return restore.describe()


@dataclass(frozen=True)
class RehearseFiles(FileCall[FileComparison]):
    """Destroys and restores a test file, and verifies a sample of files and versions in this site's replica."""

    def apply(self, restore: FileRestore, /) -> FileComparison:
        return restore.rehearse()


@dataclass(frozen=True)
class CompareFiles(FileCall[FileComparison]):
    """Compares the live files below the path `under` with those of the Unix time `at`."""

    at: float
    under: str

    def apply(self, restore: FileRestore, /) -> FileComparison:
        return restore.compare(self.at, self.under)


@dataclass(frozen=True)
class PutBackFiles(FileCall[CopiedFiles]):
    """Brings back the missing files and, if allowed, the changed ones."""

    at: float
    under: str
    may_overwrite: bool

    def apply(self, restore: FileRestore, /) -> CopiedFiles:
        return restore.put_back(self.at, self.under, may_overwrite=self.may_overwrite)


@dataclass(frozen=True)
class ReconcileFiles(PutBackFiles):
    """Repeats the put-back after the databases were replaced. Later overwrites belong to the new rows, and stay."""

    def apply(self, restore: FileRestore, /) -> CopiedFiles:
        return restore.reconcile(self.at, self.under, may_overwrite=self.may_overwrite)


@dataclass(frozen=True)
class RemoveNewFiles(FileCall[FileHistory]):
    """Moves the files that were created between `at` and `until` to the history."""

    at: float
    under: str
    until: float

    def apply(self, restore: FileRestore, /) -> FileHistory:
        return restore.remove_new(self.at, self.under, self.until)


@dataclass(frozen=True)
class CopyFilesBeside(FileCall[CopiedFiles]):
    """Copies the files that have changed or gone since `at` into a directory of their bucket."""

    at: float
    under: str
    directory: str

    def apply(self, restore: FileRestore, /) -> CopiedFiles:
        return restore.copy_beside(self.at, self.under, self.directory)
