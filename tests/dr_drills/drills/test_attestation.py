"""The word of a person who saw a site off: whose counts, for what, and for how long."""

from __future__ import annotations

import subprocess
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from dr_drills.drills.attestation import PowerOffAttestation, sign_attestation, verify_attestations
from dr_drills.evidence.approvals.approval import Approval, read_approval
from dr_drills.evidence.approvals.signing import sign_text
from dr_drills.failover.observe.evidence import OffProofKind
from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from govcloud.home import get_state_directory
from tests.dr_drills import city


@pytest.fixture
def opened(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Quanzhou, operated by lin.wei, with an approvers file that lists him and chen.jing."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("LOGNAME", "lin.wei")
    lines = []
    for who in ("chen.jing", "lin.wei"):
        words = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", str(tmp_path / who)]
        subprocess.run(words, check=True, timeout=20)
        lines.append(f"{who} {(tmp_path / f'{who}.pub').read_text(encoding='utf-8')}")
    (tmp_path / "city.yaml").write_text(city.QUANZHOU.read_text(encoding="utf-8"), encoding="utf-8")
    (tmp_path / "city.approvers").write_text("".join(lines), encoding="utf-8")
    home = get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path / "home")})
    return SimpleNamespace(path=tmp_path / "city.yaml", cloud=city.cloud(), home=home)


def said(opened: Any, who: str = "chen.jing", site: str = "donghai") -> Path:
    folder = cast("Path", opened.path.parent)
    return sign_attestation(opened.path, site, who, folder / who, folder)


def test_word_of_a_person_who_saw_a_site_off_is_a_proof_by_name(opened: Any) -> None:
    """Of that site alone; without a file nobody vouches for anything."""
    proofs = verify_attestations(opened, (said(opened),))

    assert {site: (proof.kind, proof.by) for site, proof in proofs.items()} == {
        "donghai": (OffProofKind.PERSON, "chen.jing")
    }
    assert verify_attestations(opened, ()) == {}


def test_word_of_the_operator_himself_does_not_count(opened: Any) -> None:
    """Who gives a site up needs somebody else who saw it."""
    with pytest.raises(GateRefused, match="second person"):
        verify_attestations(opened, (said(opened, "lin.wei"),))


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"signed_at": (datetime.now(UTC) - timedelta(hours=2)).isoformat(timespec="seconds")}, "stale"),
        ({"cloud": "hangzhou"}, "for the cloud hangzhou"),
        ({"who": "li.na"}, "not one of li.na's"),
    ],
)
def test_word_that_is_old_or_of_something_else_does_not_count(opened: Any, changes: dict[str, str], why: str) -> None:
    """Its signature is good, and it does not say that this site is off now."""
    file = said(opened)
    text = replace(PowerOffAttestation.parse(read_approval(file).statement), **changes).text
    file.write_text(Approval(text, sign_text(text, opened.path.parent / "chen.jing")).text, encoding="utf-8")

    with pytest.raises(GateRefused, match=why):
        verify_attestations(opened, (file,))


def test_word_that_was_changed_after_it_was_signed_is_forged(opened: Any) -> None:
    """Another site is another word."""
    file = said(opened)
    file.write_text(file.read_text(encoding="utf-8").replace("donghai", "anxi"), encoding="utf-8")
    with pytest.raises(GateRefused, match="forged"):
        verify_attestations(opened, (file,))

    file.write_text('{"statement": "{}", "signature": ""}', encoding="utf-8")
    with pytest.raises(InputInvalid, match="nobody vouches"):
        verify_attestations(opened, (file,))


def test_site_there_is_not_is_not_vouched_for(opened: Any) -> None:
    """A slip of the hand is told at once, with the names there are."""
    with pytest.raises(WrongUsage, match="no site is called"):
        said(opened, site="donghia")
