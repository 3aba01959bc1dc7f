"""Seeded changes to a bucket, and a model of its content that uses only the acknowledgements and the test's clock."""

import random
import time
from contextlib import ExitStack

from tests.playbooks.host.object_store.cluster import Cluster

PATHS = ("a", "b", "案卷 +%")
SKEWS = (-240, -60, 60, 240)
"""Seconds. They exceed any delay on a busy machine, and stay within what S3's signatures allow."""
PART = 5 << 20


class FileModel:
    """`moments` has the time and the expected files after each acknowledged change."""

    def __init__(self, cluster: Cluster, name: str, seed: int) -> None:
        self.random, self.moments = random.Random(seed), list[tuple[float, dict[str, bytes]]]()
        self._cluster, self._name, self._files = cluster, name, dict[str, bytes]()

    def run_round(self) -> None:
        """Make each kind of change once, in a random order, while one clock is wrong."""
        changes = [self._put, self._put_parts, self._delete, self._overlap_uploads, self._overtake_upload]
        for change in self.random.sample(changes, len(changes)):
            site, path = self.random.randrange(3), self.random.choice(PATHS)
            with self._cluster.skew_clock(site, self.random.choice(SKEWS)):
                change(site, path)
                self.random.choice((self._put, self._delete))(self.random.randrange(3), path)

    def _record(self, path: str, content: bytes | None) -> None:
        self._files = {key: value for key, value in (self._files | {path: content}).items() if value is not None}
        self.moments.append((time.time(), self._files))
        is_current = self._cluster.read_at_site(self.random.randrange(3), self._name, path) == content
        assert is_current, f"change {len(self.moments)}, of {path}, was acknowledged but cannot be read"

    def _put(self, site: int, path: str) -> None:
        content = self.random.randbytes(self.random.choice((0, 10, 100_000)))
        self._cluster.open_s3(self._name, site).put(path, content, attributes={"title": "scan"})
        self._record(path, content)

    def _put_parts(self, site: int, path: str) -> None:
        content = self.random.randbytes(PART + 10)
        self._cluster.open_s3(self._name, site).put(path, content, chunk_size=PART)
        self._record(path, content)

    def _delete(self, site: int, path: str) -> None:
        self._cluster.open_s3(self._name, site).delete(path)
        self._record(path, None)

    def _overlap_uploads(self, site: int, path: str) -> None:
        """Begin two uploads, and finish them in the same order."""
        first, second = self.random.randbytes(10), self.random.randbytes(10)
        with ExitStack() as later:
            with self._cluster.upload_slowly(self._name, site, path, first):
                later.enter_context(self._cluster.upload_slowly(self._name, self.random.randrange(3), path, second))
            self._record(path, first)
        self._record(path, second)

    def _overtake_upload(self, site: int, path: str) -> None:
        """Make a whole change during an upload."""
        with self._cluster.upload_slowly(self._name, site, path, content := self.random.randbytes(10)):
            self.random.choice((self._put, self._put_parts, self._delete))(self.random.randrange(3), path)
        self._record(path, content)
