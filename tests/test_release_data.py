"""A state directory and drill evidence that release f3564a6 wrote still open and verify.

The archive holds a lab cloud that was deployed and drilled once. Its keys and passwords protect nothing.
Only the directory of the image file was changed afterwards, to a neutral one.
"""

import json
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from dr_drills.evidence.report.files import compute_report_code_digest, verify_run
from govcloud.home import get_state_directory
from inventories.operator_credentials import issue_operator_credentials
from tests.lab.command import Govcloud

ARCHIVE = Path(__file__).parent / "golden" / "f3564a6" / "oldcity.tar.xz"


@pytest.fixture
def cloud(tmp_path: Path) -> Path:
    subprocess.run(["tar", "-xf", ARCHIVE, "-C", tmp_path], check=True, timeout=60)
    return tmp_path


@pytest.fixture
def run(cloud: Path) -> Path:
    """The drill's directory. A copy of its head file stands in for one that another site kept."""
    (folder,) = cloud.glob("home/stacks/oldcity/drills/*Z")
    shutil.copy(folder / "head.json", cloud / "head.json")
    return folder


def verify(run: Path) -> list[tuple[str, str]]:
    return [(finding.rule, finding.verdict) for finding in verify_run(run, run.parents[4] / "head.json")]


@pytest.mark.slow
def test_stack_states_of_the_release_are_complete(cloud: Path) -> None:
    """All six stacks are read, with their encrypted secrets."""
    govcloud = Govcloud(cloud / "home", cloud / "clouds.yaml")

    assert len(govcloud.run("state", "verify", cloud / "city.yaml", "--json").document["stacks"]) == 6


def test_secrets_of_the_release_can_be_decrypted(cloud: Path) -> None:
    """The operator's credentials are read with the stored passphrase."""
    environ = {"GOVCLOUD_HOME": str(cloud / "home")}

    credentials = issue_operator_credentials(get_state_directory("oldcity", environ), environ, print)

    assert credentials is not None
    assert "BEGIN CERTIFICATE" in credentials.authority


def test_report_of_the_release_verifies_despite_new_wording(run: Path) -> None:
    """The stored report was written by other code, so it is compared by its facts."""
    assert json.loads((run / "report.json").read_text(encoding="utf-8"))["made_by"] != compute_report_code_digest()
    assert verify(run) == []


@pytest.mark.parametrize(
    ("file", "rule", "change"),
    [
        ("report.json", "V11", lambda text: text.replace('"lost": 0', '"lost": 1', 1)),
        ("report.json", "V11", lambda text: re.sub(r'("en": "[^"\d]*)\d', r"\g<1>77", text, count=1)),
        ("report.html", "V12", lambda text: text.replace('<div class="big">0<', '<div class="big">1<', 1)),
        ("report.html", "V12", lambda text: text.replace(">PASS<", ">FAIL<", 1)),
    ],
    ids=["lost rows", "number in a sentence", "figure on the page", "verdict on the page"],
)
def test_changed_fact_in_the_old_report_does_not_verify(
    run: Path, file: str, rule: str, change: Callable[[str], str]
) -> None:
    """Negative control: only wording may differ."""
    (run / file).write_text(change((run / file).read_text(encoding="utf-8")), encoding="utf-8")

    assert [found for found, _ in verify(run)] == [rule]
