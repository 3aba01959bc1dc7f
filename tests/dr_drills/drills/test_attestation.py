"""Power-off attestations: who may sign one, what it covers, and how long it is valid."""

import subprocess
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from dr_drills.drills.attestation import PowerOffAttestation, sign_attestation, verify_attestations
from dr_drills.evidence.approvals.approval import Approval, read_approval
from dr_drills.evidence.approvals.signing import sign_text
from dr_drills.failover.observe.evidence import OffProofKind
from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from playbooks.controller.deployed_cloud import DeployedCloud, open_cloud
from tests.dr_drills import city
from tests.dr_drills.error_codes import raises_code


@pytest.fixture
def deployed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> DeployedCloud:
    """Quanzhou, operated by lin.wei, with an approvers file that lists lin.wei and chen.jing."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("LOGNAME", "lin.wei")
    lines = []
    for who in ("chen.jing", "lin.wei"):
        argv = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", str(tmp_path / who)]
        subprocess.run(argv, check=True, timeout=20)
        lines.append(f"{who} {(tmp_path / f'{who}.pub').read_text(encoding='utf-8')}")
    (tmp_path / "city.yaml").write_text(city.QUANZHOU.read_text(encoding="utf-8"), encoding="utf-8")
    (tmp_path / "city.approvers").write_text("".join(lines), encoding="utf-8")
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    return open_cloud(tmp_path / "city.yaml", print)


def attest(deployed: DeployedCloud, who: str = "chen.jing", site: str = "donghai") -> Path:
    folder = deployed.path.parent
    return sign_attestation(deployed, site, who, folder / who, folder)


def test_valid_attestation_proves_site_is_off(deployed: DeployedCloud) -> None:
    """The proof names the signer and covers only that site."""
    proofs = verify_attestations(deployed, (attest(deployed),))

    assert {site: (proof.kind, proof.by) for site, proof in proofs.items()} == {
        "donghai": (OffProofKind.PERSON, "chen.jing")
    }
    assert verify_attestations(deployed, ()) == {}


def test_attestation_signed_by_operator_is_rejected(deployed: DeployedCloud) -> None:
    """A second person must confirm that the site is off."""
    with raises_code(GateRefused, "attestation-rejected", "operator"):
        verify_attestations(deployed, (attest(deployed, "lin.wei"),))


@pytest.mark.parametrize(
    ("changes", "code", "detail"),
    [
        (
            {"signed_at": (datetime.now(UTC) - timedelta(hours=2)).isoformat(timespec="seconds")},
            "attestation-rejected",
            "1 hour",
        ),
        ({"cloud": "hangzhou"}, "attestation-rejected", "hangzhou"),
        ({"who": "li.na"}, "approver-not-authorized", "li.na"),
    ],
)
def test_expired_or_mismatched_attestation_is_rejected(
    deployed: DeployedCloud, changes: dict[str, str], code: str, detail: str
) -> None:
    """The signature is valid, but the time, the cloud or the signer is wrong."""
    file = attest(deployed)
    text = replace(PowerOffAttestation.parse(read_approval(file).statement), **changes).text
    file.write_text(Approval(text, sign_text(text, deployed.path.parent / "chen.jing")).text, encoding="utf-8")

    with raises_code(GateRefused, code, detail):
        verify_attestations(deployed, (file,))


def test_attestation_edited_after_signing_is_rejected(deployed: DeployedCloud) -> None:
    """Changing the site breaks the signature, and an empty statement is malformed."""
    file = attest(deployed)
    file.write_text(file.read_text(encoding="utf-8").replace("donghai", "anxi"), encoding="utf-8")
    with raises_code(GateRefused, "approval-signature-invalid"):
        verify_attestations(deployed, (file,))

    file.write_text('{"statement": "{}", "signature": ""}', encoding="utf-8")
    with raises_code(InputInvalid, "attestation-malformed"):
        verify_attestations(deployed, (file,))


def test_attestation_for_unknown_site_is_refused(deployed: DeployedCloud) -> None:
    """A misspelled site is reported before anything is signed."""
    with raises_code(WrongUsage, "site-unknown"):
        attest(deployed, site="donghia")
