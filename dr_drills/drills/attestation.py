"""Power-off attestations: a person's signed statement that a site is off, used when SSH and Nova cannot confirm it."""

from __future__ import annotations

import json
import secrets
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Self

from dr_drills.drills.cloud import OpenCloud
from dr_drills.drills.script import refuse_unknown_site
from dr_drills.evidence.approvals.approval import SKEW, Approval, read_approval, signer
from dr_drills.evidence.approvals.people import operators, own_keys, refuse_nameless
from dr_drills.evidence.approvals.pinning import approvers_of
from dr_drills.evidence.approvals.signing import sign
from dr_drills.evidence.journal.event import canonical
from dr_drills.evidence.journal.heads import put_whole
from dr_drills.failover.observe.evidence import Proof, ProofKind
from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from topology.load import load_cloud

WHAT = "govcloud: the databases of this site are off, and stay off until it is taken back; I saw it"
VALID = timedelta(hours=1)
"""Attestations expire because power can return at any time."""


@dataclass(frozen=True)
class Word:
    """A person's statement that a site's databases are off. `signed_at` is in UTC, ISO 8601."""

    cloud: str
    site: str
    who: str
    signed_at: str
    nonce: str
    what: str = WHAT

    @property
    def text(self) -> str:
        """The canonical JSON text, which is what gets signed."""
        return canonical(asdict(self)).decode()

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse the canonical text of an attestation. Raises ValueError for any other text."""
        try:
            found = cls(**json.loads(text))
            moment = datetime.fromisoformat(found.signed_at)
        except (TypeError, AttributeError) as error:
            raise ValueError("missing or unexpected fields") from error
        if found.text != text or found.what != WHAT or moment.tzinfo is None:
            raise ValueError("not in the canonical format")
        return found


def vouch(path: Path, site: str, who: str, key: Path, to: Path | None) -> Path:
    """Sign an attestation that a site's databases are off and return its file. Raises WrongUsage, InputInvalid."""
    cloud = load_cloud(path)
    refuse_unknown_site(cloud, site, cloud.name)
    word = Word(cloud.name, site, who, datetime.now(UTC).isoformat(timespec="seconds"), secrets.token_hex(16))
    name = f"{cloud.name}-{site}-{who}.off"
    file = to / name if to and to.is_dir() else to or Path(name)
    put_whole(file, Approval(word.text, sign(word.text, key)).text)
    return file


def vouched(opened: OpenCloud, files: Sequence[Path]) -> dict[str, Proof]:
    """Verify attestation files and return the proofs by site. Raises GateRefused, InputInvalid."""
    return dict(_proof(opened, read_approval(file), str(file)) for file in files)


def _proof(opened: OpenCloud, signed: Approval, where: str) -> tuple[str, Proof]:
    refuse_nameless()
    cloud = opened.cloud
    try:
        word = Word.parse(signed.statement)
    except ValueError as error:
        raise InputInvalid(
            Text(f"not a power-off attestation: {error}", f"不是断电确认文件：{error}"),
            code="attestation-malformed",
            where=where,
            fix=Text("create one with `govcloud drill vouch`", "请用 `govcloud drill vouch` 生成"),
        ) from error
    _, names, keys = signer(signed, word.who, approvers_of(opened.path, cloud, opened.home.folder, word.who))
    refuse_unknown_site(cloud, word.site, cloud.name)
    age = datetime.now(UTC) - datetime.fromisoformat(word.signed_at)
    rows = (
        (word.cloud != cloud.name, Text(f"it is for another cloud, {word.cloud}", f"针对的是另一个云 {word.cloud}")),
        (
            not -SKEW <= age <= VALID,
            Text(
                f"it was signed at {word.signed_at} and is valid for only 1 hour from then",
                f"签署于 {word.signed_at}，仅在此后 1 小时内有效",
            ),
        ),
        (
            bool(names & operators() or keys & own_keys()),
            Text("it was signed by the operator, but a second person must sign it", "签名人就是操作员：须由第二人签署"),
        ),
    )
    for refused, why in rows:
        if refused:
            raise GateRefused(
                Text(f"power-off attestation rejected: {why.en}", f"断电确认无效：{why.zh}"),
                code="attestation-rejected",
                where=where,
            )
    return word.site, Proof(
        ProofKind.PERSON,
        word.who,
        Text(f"{word.who} attested that the site is powered off", f"{word.who} 确认该中心已断电"),
    )
