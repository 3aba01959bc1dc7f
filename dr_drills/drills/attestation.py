"""Power-off attestations: a person's signed statement that a site is off, used when SSH and Nova cannot confirm it."""

import json
import secrets
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Self

from dr_drills.drills.target_names import require_known_site
from dr_drills.evidence.approvals.approval import MAX_CLOCK_SKEW, Approval, read_approval, verify_signer
from dr_drills.evidence.approvals.approvers_file import load_approvers
from dr_drills.evidence.approvals.operator_identity import (
    get_operator_names,
    read_operator_fingerprints,
    require_named_operator,
)
from dr_drills.evidence.approvals.signing import sign_text
from dr_drills.evidence.journal.event import encode_canonical_json
from dr_drills.evidence.journal.heads import write_text_atomically
from dr_drills.failover.observe.evidence import OffProof, OffProofKind
from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from govcloud.times import format_time
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.derived.whole_servers import list_protected_applications

ATTESTATION_STATEMENT = "govcloud: the databases of this site are off, and stay off until it is taken back; I saw it"
SERVERS_STATEMENT = "govcloud: the databases and protected servers of this site are off, and stay off; I saw it"
"""What is signed instead for a site with servers that are copied whole."""
VALIDITY_PERIOD = timedelta(hours=1)
"""How long a signed power-off attestation is accepted. It expires because the site's power can return at any time."""


@dataclass(frozen=True)
class PowerOffAttestation:
    """A person's statement that a site's databases are off. `signed_at` is in UTC, ISO 8601."""

    cloud: str
    site: str
    who: str
    signed_at: str
    nonce: str
    what: str = ATTESTATION_STATEMENT

    @property
    def text(self) -> str:
        """The attestation as canonical JSON: the exact text that the person signs."""
        return encode_canonical_json(asdict(self)).decode()

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse the canonical text of an attestation. Raises ValueError for any other text."""
        try:
            found = cls(**json.loads(text))
            moment = datetime.fromisoformat(found.signed_at)
        except (TypeError, AttributeError) as error:
            raise ValueError("missing or unexpected fields") from error
        if found.text != text or found.what not in {ATTESTATION_STATEMENT, SERVERS_STATEMENT} or moment.tzinfo is None:
            raise ValueError("not in the canonical format")
        return found


def sign_attestation(deployed: DeployedCloud, site: str, who: str, key: Path, to: Path | None) -> Path:
    """Sign an attestation that a site's databases are off and return its file. Raises WrongUsage, InputInvalid."""
    cloud = deployed.cloud
    require_known_site(cloud, site, cloud.name)
    has_servers = any(site in one.sources for one in list_protected_applications(cloud))
    what, now = SERVERS_STATEMENT if has_servers else ATTESTATION_STATEMENT, datetime.now(UTC)
    attestation = PowerOffAttestation(
        cloud.name, site, who, now.isoformat(timespec="seconds"), secrets.token_hex(16), what
    )
    name = f"{cloud.name}-{site}-{who}.off"
    file = to / name if to and to.is_dir() else to or Path(name)
    write_text_atomically(file, Approval(attestation.text, sign_text(attestation.text, key)).text)
    return file


def verify_attestations(deployed: DeployedCloud, files: Sequence[Path]) -> dict[str, OffProof]:
    """Verify signed power-off attestation files and return, by site, the proof that its databases are off.

    Raises GateRefused for a rejected attestation and InputInvalid for a malformed file.
    """
    return dict(_verify_attestation(deployed, read_approval(file), str(file)) for file in files)


def _verify_attestation(deployed: DeployedCloud, signed: Approval, where: str) -> tuple[str, OffProof]:
    require_named_operator()
    cloud = deployed.cloud
    try:
        attestation = PowerOffAttestation.parse(signed.statement)
    except ValueError as error:
        raise InputInvalid(
            Text(f"not a power-off attestation: {error}", f"不是断电确认文件：{error}"),
            code="attestation-malformed",
            where=where,
            fix=Text("create an attestation with `govcloud vouch`", "请用 `govcloud vouch` 生成"),
        ) from error
    _, names, keys = verify_signer(
        signed,
        attestation.who,
        load_approvers(deployed.path, cloud, deployed.home.folder, attestation.who),
    )
    require_known_site(cloud, attestation.site, cloud.name)
    age = datetime.now(UTC) - datetime.fromisoformat(attestation.signed_at)
    checks = (
        (
            attestation.cloud != cloud.name,
            Text(f"it is for another cloud, {attestation.cloud}", f"针对的是另一个云 {attestation.cloud}"),
        ),
        (
            not -MAX_CLOCK_SKEW <= age <= VALIDITY_PERIOD,
            Text(
                f"it was signed at {format_time(attestation.signed_at)} and is valid for only 1 hour from then",
                f"签署于 {format_time(attestation.signed_at)}，仅在此后 1 小时内有效",
            ),
        ),
        (
            bool(names & get_operator_names() or keys & read_operator_fingerprints()),
            Text("it was signed by the operator, but a second person must sign it", "签名人就是操作员：须由第二人签署"),
        ),
    )
    for refused, why in checks:
        if refused:
            raise GateRefused(
                Text(f"power-off attestation rejected: {why.en}", f"断电确认无效：{why.zh}"),
                code="attestation-rejected",
                where=where,
            )
    return attestation.site, OffProof(
        OffProofKind.PERSON,
        attestation.who,
        Text(f"{attestation.who} attested that the site is powered off", f"{attestation.who} 确认该中心已断电"),
    )


def describe_witnesses(files: Sequence[Path]) -> list[dict[str, str]]:
    """Return power-off attestations, which the caller has verified, as journal data."""
    signed = {one: PowerOffAttestation.parse(one.statement) for one in map(read_approval, files)}
    return [
        {"who": said.who, "site": said.site, "signed_at": said.signed_at, **vars(one)} for one, said in signed.items()
    ]
