"""People with keys of their own, and a city whose supervising party has one."""

from __future__ import annotations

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
DAY = 'valid-before="20990101"'


@pytest.fixture(scope="session")
def keys(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """Give each person a key."""
    folder = tmp_path_factory.mktemp("keys")

    def key_of(name: str) -> Path:
        if not (folder / name).exists():
            words = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", str(folder / name)]
            subprocess.run(words, check=True, timeout=20)
        return folder / name

    return key_of


def public(key: Path) -> str:
    return key.with_name(f"{key.name}.pub").read_text(encoding="utf-8").strip()


@dataclass(frozen=True)
class City:
    """A cloud whose supervising party has a key; `keys` makes anybody's."""

    path: Path
    cloud: Cloud
    keys: Callable[[str], Path]

    @property
    def file(self) -> Path:
        return self.path.with_suffix(".approvers")

    def line(self, who: str, until: str = DAY) -> str:
        return f"{who} {until} {public(self.keys(who))}\n"

    def sign(self, *lines: str, by: str = OFFICE, cloud: str = "quanzhou") -> None:
        """Write the list and sign it as the messages say, by OpenSSH alone."""
        self.file.write_text("".join(lines), encoding="utf-8")
        self.file.with_suffix(".approvers.sig").unlink(missing_ok=True)
        words = ["ssh-keygen", "-q", "-Y", "sign", "-n", f"approvers@{cloud}", "-f", str(self.keys(by)), str(self.file)]
        subprocess.run(words, check=True, capture_output=True, timeout=20)

    def approved(self, who: str = CHEN) -> VerifiedApproval:
        made = sign_approval(ApprovalStatement.new("quanzhou", "a" * 64, "b" * 64, who), self.keys(who))
        return verify_approval(made, load_approvers(self.path, self.cloud, self.path.parent, who))


@pytest.fixture
def city(keys: Callable[[str], Path], tmp_path: Path) -> City:
    text = QUANZHOU.read_text(encoding="utf-8")
    named = f"digital-office: {{keys: [{public(keys(OFFICE))}], "
    path = tmp_path / "city.yaml"
    path.write_text(text.replace("digital-office: {", named, 1), encoding="utf-8")
    return City(path, load_cloud(path), keys)
