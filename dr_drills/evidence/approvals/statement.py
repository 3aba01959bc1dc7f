"""The statement that an approver signs: who approves which plan for which topology, and when."""

import json
import re
import secrets
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from typing import Self

from dr_drills.evidence.journal.event import encode_canonical_json
from govcloud.allowed_signers import NAME_PATTERN
from govcloud.errors import InputInvalid
from govcloud.text import Text

APPROVAL_PURPOSE = "govcloud drill approval: rows may be lost"
DIGEST_PATTERN = re.compile(r"[0-9a-f]{64}")


@dataclass(frozen=True)
class ApprovalStatement:
    """The signed content of an approval. `signed_at` is ISO 8601 UTC; `nonce` makes each approval unique."""

    cloud: str
    plan_sha256: str
    topology_sha256: str
    who: str
    signed_at: str
    nonce: str
    what: str = APPROVAL_PURPOSE

    @classmethod
    def new(cls, cloud: str, plan_sha256: str, topology_sha256: str, who: str) -> Self:
        """Create an approval statement dated now. Raises InputInvalid for a malformed name or plan digest."""
        if not NAME_PATTERN.fullmatch(who):
            what = Text(
                "invalid approver name: use up to 64 letters, digits or _.@-",
                "批准人姓名无效：最多 64 个字母、数字或 _.@-",
            )
            raise InputInvalid(what, code="approver-name-invalid", where=who)
        if not DIGEST_PATTERN.fullmatch(plan_sha256):
            raise InputInvalid(
                Text("invalid plan digest: expected 64 hexadecimal digits", "计划摘要无效：应为 64 位十六进制数"),
                code="plan-digest-invalid",
                where=plan_sha256,
                fix=Text("copy it from the last line of `govcloud drill plan`", "见 `govcloud drill plan` 输出的末行"),
            )
        at = datetime.now(UTC).isoformat(timespec="seconds")
        return cls(cloud, plan_sha256, topology_sha256, who, at, secrets.token_hex(16))

    @property
    def text(self) -> str:
        """Return the canonical JSON text, which is what gets signed."""
        return encode_canonical_json(asdict(self)).decode()

    @property
    def at(self) -> datetime:
        return datetime.fromisoformat(self.signed_at)

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a statement. Raises ValueError unless the text is a valid statement in canonical form."""
        try:
            statement = cls(**json.loads(text))
            moment = statement.at
        except (TypeError, AttributeError) as error:
            raise ValueError("missing or unexpected fields") from error
        if (
            statement.text != text
            or statement.what != APPROVAL_PURPOSE
            or moment.tzinfo is None
            or not NAME_PATTERN.fullmatch(statement.who)
        ):
            raise ValueError("the statement is not in the expected format")
        return statement
