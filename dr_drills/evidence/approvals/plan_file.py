"""Plan files, from which an approver reads a plan and its possible loss without access to the cloud."""

import json
import os
import shlex
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from hashlib import sha256
from pathlib import Path
from typing import Any

from dr_drills.evidence.approvals.statement import DIGEST_PATTERN
from dr_drills.evidence.journal.event import encode_canonical_json
from govcloud.errors import GateRefused, GovcloudError, InputInvalid
from govcloud.files import write_atomically
from govcloud.text import Text

PLANS_FOLDER, PLAN_SUFFIX = "plans", ".plan"
MAX_FILE_BYTES = 4 << 20
RECENT_S = 3600.0
"""How long a stated loss stands in for an estimate that cannot be read."""
NEW_FILE_HINT = Text(
    "ask the operator for the plan file that their command names",
    "请向操作员索取其命令给出的方案文件",
)


@dataclass(frozen=True)
class PlanFile:
    """A plan file whose `content` has been verified to hash to `digest`."""

    path: Path
    digest: str
    content: Mapping[str, Any]
    loss_after: datetime | None

    @property
    def is_recent(self) -> bool:
        return time.time() - self.path.stat().st_mtime < RECENT_S


def hash_plan(content: Mapping[str, Any]) -> str:
    return sha256(encode_canonical_json(dict(content))).hexdigest()


def get_plan_path(folder: Path, digest: str) -> Path:
    return folder / f"{digest[:12]}{PLAN_SUFFIX}"


def save_plan_file(folder: Path, content: Mapping[str, Any], *, is_confirmed: bool = True) -> Path:
    """Write a plan with its digest into a directory, and return the file.

    A file stays recent only if its loss `is_confirmed`, so it is otherwise not written again.
    """
    digest = hash_plan(content)
    path = get_plan_path(folder, digest)
    text = json.dumps({"plan_sha256": digest, "plan": content}, ensure_ascii=False, indent=1) + "\n"
    if is_confirmed or not path.is_file() or path.read_bytes() != text.encode():
        write_atomically(path, text)
    return path


def format_approve_command(topology: Path, plan_file: Path) -> Text:
    command = shlex.join(("govcloud", "approve", str(topology), "--plan", str(plan_file)))
    return Text(f"{command} --as NAME --key FILE", f"{command} --as 姓名 --key 密钥")


def read_plan_file(path: Path, digest: str = "") -> PlanFile:
    """Read a plan file. Raises InputInvalid if it is malformed.

    Raises GateRefused unless its content hashes to the digest that it states, and to `digest` if that is given.
    """
    with path.open("rb") as file:
        raw = file.read(MAX_FILE_BYTES)
    try:
        document = json.loads(raw.decode("utf-8"))
        content, stated = document["plan"], str(document["plan_sha256"])
        actual, after = hash_plan(content), content.get("stated_loss", {}).get("after")
        loss_after = datetime.fromisoformat(after) if after else None
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
        raise build_malformed_error(path) from error
    if {stated, digest or stated} != {actual}:
        raise GateRefused(
            Text(
                "the plan in this file does not match its digest, so it is not the plan that would be signed",
                "文件中的方案与其摘要不符，因此不是将要签署的方案",
            ),
            code="plan-file-mismatch",
            where=str(path),
            fix=NEW_FILE_HINT,
        )
    return PlanFile(path, actual, content, loss_after)


def build_malformed_error(path: Path) -> InputInvalid:
    what = Text("the file is not a plan file", "该文件不是方案文件")
    return InputInvalid(what, code="plan-file-malformed", where=str(path), fix=NEW_FILE_HINT)


def find_plan_file(plan: str, folder: Path) -> PlanFile | None:
    """Return the plan file that `plan` names by its path or its digest, or None if there is no such file.

    The current directory is searched too, so that the operator's command also works where the file was copied to.
    """
    digest = plan if DIGEST_PATTERN.fullmatch(plan) else ""
    named = get_plan_path(folder, digest) if digest else Path(plan)
    # An approver may not be allowed into the operator's state directory, and `is_file` would raise there.
    found = next((path for path in (named, Path(named.name)) if os.path.isfile(path)), None)  # noqa: PTH113 - see above
    return read_plan_file(found, digest) if found else None


def list_plan_files(folder: Path) -> Iterator[PlanFile]:
    """Yield the intact plan files of a directory that state the loss of a recovery, newest first."""
    for path in sorted(folder.glob(f"*{PLAN_SUFFIX}"), key=lambda path: -path.stat().st_mtime):
        with suppress(GovcloudError):
            if "stated_loss" in (found := read_plan_file(path)).content:
                yield found
