"""Approvers files and keys as people write them: each works as `ssh-keygen` judges it, or gets its cause."""

import codecs
import re
import subprocess
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from dr_drills.evidence.approvals.approvers import Approvers
from dr_drills.evidence.approvals.signing import sign_text
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.report.signatures import verify_approval_signatures
from govcloud.errors import GateRefused, InputInvalid
from stacks.rollout.deployed_topology import TOPOLOGY_FOLDER, require_correct_approvers
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.approvals.conftest import CHEN, OFFICE, QUANZHOU, SupervisedCloud, read_public_key
from topology.load import load_cloud
from topology.validate import validate

CORRECT = {
    "plain": "{who} {key}",
    "comment": '  "{who},other"\tvalid-after="20200101",valid-before="209901011200" {key} her laptop',
    "namespace": '{who} namespaces="govcloud-*" {key}',
    "windows": "{who} {key}\r",
}
OUT_OF_DATE = {"expired": '{who} valid-before="20200101" {key}', "early": '{who} valid-after="20990101" {key}'}
INCORRECT = {
    "dashes": '{who} valid-before="2099-06-30" {key}',
    "unquoted": "{who} valid-before=20990630 {key}",
    "curly-quotes": "{who} valid-before=“20990630” {key}",
    "unknown-option": '{who} expires="20990630" {key}',
    "two-options": '{who} valid-after="20200101" valid-before="20990630" {key}',
    "other-namespace": '{who} namespaces="git" {key}',
    "cut-key": "{who} {cut}",
    "wrong-type": "{who} ssh-rsa {blob}",
    "no-name": "{key}",
    "no-key": "{who}",
    "putty": "---- BEGIN SSH2 PUBLIC KEY ----",
    "inner-mark": "\ufeff{who} {key}",
    "wide-space": "{who}\u3000{key}",
}


@pytest.mark.parametrize("case", [*CORRECT, *OUT_OF_DATE, *INCORRECT])
def test_signers_are_exactly_those_whose_approval_is_accepted(case: str, city: SupervisedCloud) -> None:
    """A refusal names the line, and another person's correct line still works."""
    city, key = replace(city, cloud=load_cloud(QUANZHOU)), read_public_key(city.keys(CHEN))
    line = (CORRECT | OUT_OF_DATE | INCORRECT)[case].format(who=CHEN, key=key, cut=key[:-8], blob=key.split()[1])
    city.file.write_bytes(f"# approvers\n\n{line}\n{city.line('li.na')}".encode())
    approvers = Approvers(city.file.read_bytes())

    assert (CHEN in dict(approvers.list_signers(datetime.now(UTC)))) == (case in CORRECT)
    assert [one.line.number for one in approvers.entries if not one.line.find_error()] == [3, 4][case in INCORRECT :]
    assert city.approved("li.na").who == "li.na"
    if case in CORRECT:
        assert city.approved().who == CHEN
    else:
        with raises_code(GateRefused, "approver-not-authorized", match="line 3"):
            city.approved()


@pytest.mark.parametrize("start", [codecs.BOM_UTF8, "# 批准人名单\r\n".encode("gbk")], ids=["mark", "gbk"])
def test_signed_list_from_windows_works_and_verifies_later(start: bytes, city: SupervisedCloud) -> None:
    """The supervisor signs the bytes, so the journal must be able to give them back."""
    city.file.write_bytes(start + city.line(CHEN).replace("\n", "\r\n").encode())
    sign = ["ssh-keygen", "-q", "-Y", "sign", "-n", "approvers@quanzhou", "-f", city.keys(OFFICE), city.file]
    subprocess.run(sign, check=True, timeout=20)

    event: Any = SimpleNamespace(
        kind=EventKind.APPROVAL, seq=1, data={"cloud": "quanzhou"} | city.approved().document()
    )

    assert list(verify_approval_signatures([event])) == []
    event.data["approvers"] |= {"list_base64": "AAAA"}
    assert [finding.rule for finding in verify_approval_signatures([event])] == ["V14"]


@pytest.mark.parametrize(("encoding", "numbers"), [("utf-8-sig", [3]), ("gbk", [2, 3]), ("utf-16", [1])])
def test_validate_names_each_bad_line(encoding: str, numbers: list[int], city: SupervisedCloud) -> None:
    """A name must be UTF-8, because the approver types it."""
    lines = (city.line(CHEN), city.line(CHEN).replace("chen.jing", "陈静"), city.line(CHEN, "valid-before=20990630"))
    city.file.write_bytes("".join(lines).encode(encoding))

    assert [one.place.line for one in validate([city.path]).findings if one.id == "T022"] == numbers


def test_deployment_refuses_a_new_bad_line_and_names_a_deployed_one(city: SupervisedCloud, tmp_path: Path) -> None:
    """A repair does not wait for the supervisor to sign a corrected list."""
    workspace: Any = SimpleNamespace(source=city.path, home=SimpleNamespace(folder=tmp_path))
    notes: list[Any] = []
    city.sign(city.line(CHEN))
    require_correct_approvers(workspace, notes.append)
    city.sign(city.line(CHEN), city.line("li.na", 'valid-before="2099-06-30"'))

    with raises_code(GateRefused, "approvers-line-invalid") as refused:
        require_correct_approvers(workspace, notes.append)
    assert refused.value.where == f"{city.file}:2"
    (tmp_path / TOPOLOGY_FOLDER).mkdir()
    (tmp_path / TOPOLOGY_FOLDER / city.file.name).write_bytes(city.file.read_bytes())
    require_correct_approvers(workspace, notes.append)
    assert ["approvers:2" in note.en for note in notes] == [True]


@pytest.mark.parametrize("faults", ["crlf", "open", "mark", "cut", "crlf open mark"])
def test_printed_remedies_make_a_key_usable(faults: str, city: SupervisedCloud, tmp_path: Path) -> None:
    """All causes are given at once."""
    content, key = city.keys(CHEN).read_bytes(), tmp_path / "my key"
    content = content.replace(b"\n", b"\r\n") if "crlf" in faults else content.rstrip() if "cut" in faults else content
    key.write_bytes(codecs.BOM_UTF8 * ("mark" in faults) + content)
    key.chmod(0o644 if "open" in faults else 0o600)

    with pytest.raises(InputInvalid) as refused:
        sign_text("plan", key)
    commands = re.findall("`(.*?)`", refused.value.fix.en)
    subprocess.run(["sh", "-ec", "\n".join(commands)], check=True, timeout=20)

    assert len(commands) == len(faults.split())
    assert "SSH SIGNATURE" in sign_text("plan", key)


def test_key_in_the_format_of_putty_gets_the_conversion(tmp_path: Path) -> None:
    """A missing file is told apart from it."""
    with raises_code(InputInvalid, "signing-key-unusable", match="cannot be read"):
        sign_text("plan", key := tmp_path / "key.ppk")
    key.write_bytes(b"PuTTY-User-Key-File-3: ssh-ed25519\r\nEncryption: none\r\n")

    with raises_code(InputInvalid, "signing-key-unusable", match="PuTTY"):
        sign_text("plan", key)
