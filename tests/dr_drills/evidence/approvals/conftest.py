"""Fixtures for approvals: an SSH key per person, and a cloud whose supervising party has a key."""

import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from dr_drills.evidence.approvals.approval import VerifiedApproval, sign_approval, verify_approval
from dr_drills.evidence.approvals.approvers_file import load_approvers
from dr_drills.evidence.approvals.statement import ApprovalStatement
from topology.load import load_cloud
from topology.model import Cloud

CHEN, OFFICE = "chen.jing@digital-office", "digital-office"
QUANZHOU = Path("topology/quanzhou.yaml")
VALID_UNTIL = 'valid-before="20990101"'


@pytest.fixture(scope="session")
def keys(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """Return a function that gives each person's private key, generating it on first use."""
    folder = tmp_path_factory.mktemp("keys")

    def key_of(name: str) -> Path:
        if not (folder / name).exists():
            argv = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", str(folder / name)]
            subprocess.run(argv, check=True, timeout=20)
        return folder / name

    return key_of


def read_public_key(key: Path) -> str:
    return key.with_name(f"{key.name}.pub").read_text(encoding="utf-8").strip()


@dataclass(frozen=True)
class SupervisedCloud:
    """A cloud whose supervising party has a key; `keys` returns any person's key."""

    path: Path
    cloud: Cloud
    keys: Callable[[str], Path]

    @property
    def file(self) -> Path:
        return self.path.with_suffix(".approvers")

    def line(self, who: str, until: str = VALID_UNTIL) -> str:
        return f"{who} {until} {read_public_key(self.keys(who))}\n"

    def sign(self, *lines: str, by: str = OFFICE, cloud: str = "quanzhou") -> None:
        """Write the approvers list and sign it with plain ssh-keygen, as the error messages instruct."""
        self.file.write_text("".join(lines), encoding="utf-8")
        self.file.with_suffix(".approvers.sig").unlink(missing_ok=True)
        argv = ["ssh-keygen", "-q", "-Y", "sign", "-n", f"approvers@{cloud}", "-f", str(self.keys(by)), str(self.file)]
        subprocess.run(argv, check=True, capture_output=True, timeout=20)

    def approved(self, who: str = CHEN) -> VerifiedApproval:
        approval = sign_approval(ApprovalStatement.new("quanzhou", "a" * 64, "b" * 64, who), self.keys(who))
        return verify_approval(approval, load_approvers(self.path, self.cloud, self.path.parent, who))


@pytest.fixture
def city(keys: Callable[[str], Path], tmp_path: Path) -> SupervisedCloud:
    text = QUANZHOU.read_text(encoding="utf-8")
    named = f"digital-office: {{keys: [{read_public_key(keys(OFFICE))}], "
    path = tmp_path / "city.yaml"
    path.write_text(text.replace("digital-office: {", named, 1), encoding="utf-8")
    return SupervisedCloud(path, load_cloud(path), keys)
