"""Records when Swift last finished verifying this server's checksums, which takes days on a large volume."""

from __future__ import annotations

from typing import Any

from swift.obj.auditor import ObjectAuditor

from playbooks.host.object_store.settings import DEVICE

AUDITED = DEVICE / "audited"


class Auditor(ObjectAuditor):
    """Keeps its record on the volume, because Swift's own statistics do not survive a restart here."""

    def run_audit(self, **options: Any) -> None:
        super().run_audit(**options)
        AUDITED.touch()


def read_audit_time() -> int:
    """Return the Unix time at which the last audit ended; 0 if that is unknown."""
    try:
        return int(AUDITED.stat().st_mtime)
    except OSError:
        return 0
