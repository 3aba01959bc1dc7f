"""The signed word of a person who saw that a site is off, for when neither its hosts nor its cloud can say so."""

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
"""Power comes back by itself."""


@dataclass(frozen=True)
class Word:
    """`signed_at` is UTC, ISO 8601."""

    cloud: str
    site: str
    who: str
    signed_at: str
    nonce: str
    what: str = WHAT

    @property
    def text(self) -> str:
        """Return the only text that stands for it: what is signed."""
        return canonical(asdict(self)).decode()

    @classmethod
    def parse(cls, text: str) -> Self:
        """Return the word of a text. Raises ValueError for any other text."""
        try:
            found = cls(**json.loads(text))
            moment = datetime.fromisoformat(found.signed_at)
        except (TypeError, AttributeError) as error:
            raise ValueError("not the fields of such a word") from error
        if found.text != text or found.what != WHAT or moment.tzinfo is None:
            raise ValueError("not as such a word is written")
        return found


def vouch(path: Path, site: str, who: str, key: Path, to: Path | None) -> Path:
    """Sign that a site's databases are off and return the file with that. Raises WrongUsage, InputInvalid."""
    cloud = load_cloud(path)
    refuse_unknown_site(cloud, site, cloud.name)
    word = Word(cloud.name, site, who, datetime.now(UTC).isoformat(timespec="seconds"), secrets.token_hex(16))
    name = f"{cloud.name}-{site}-{who}.off"
    file = to / name if to and to.is_dir() else to or Path(name)
    put_whole(file, Approval(word.text, sign(word.text, key)).text)
    return file


def vouched(opened: OpenCloud, files: Sequence[Path]) -> dict[str, Proof]:
    """Return by site who vouches for it. Raises GateRefused for a word that does not count, InputInvalid for none."""
    return dict(_proof(opened, read_approval(file), str(file)) for file in files)


def _proof(opened: OpenCloud, signed: Approval, where: str) -> tuple[str, Proof]:
    refuse_nameless()
    cloud = opened.cloud
    try:
        word = Word.parse(signed.statement)
    except ValueError as error:
        raise InputInvalid(
            Text(f"nobody vouches for a site in it: {error}", f"其中没有对数据中心的作证：{error}"),
            where=where,
            fix=Text("it is made by `govcloud drill vouch`", "应由 `govcloud drill vouch` 生成"),
        ) from error
    _, names, keys = signer(signed, word.who, approvers_of(opened.path, cloud, opened.home.folder, word.who))
    refuse_unknown_site(cloud, word.site, cloud.name)
    age = datetime.now(UTC) - datetime.fromisoformat(word.signed_at)
    rows = (
        (word.cloud != cloud.name, Text(f"it is for the cloud {word.cloud}", f"针对的是 {word.cloud}")),
        (
            not -SKEW <= age <= VALID,
            Text(
                f"it is stale: signed at {word.signed_at}, good for 1 h", f"已过期：签于 {word.signed_at}，有效 1 小时"
            ),
        ),
        (
            bool(names & operators() or keys & own_keys()),
            Text("who signed it is the operator: a second person is needed", "签名人就是操作员：需要第二人"),
        ),
    )
    for refused, why in rows:
        if refused:
            raise GateRefused(Text(f"this word does not count: {why.en}", f"该作证无效：{why.zh}"), where=where)
    return word.site, Proof(ProofKind.PERSON, word.who, Text(f"{word.who} saw it off", f"{word.who} 确认其已关闭"))
