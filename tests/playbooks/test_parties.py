"""The accounts of parties, with the real tools in a mount namespace that has its own /etc."""

import os
import shutil
import subprocess

import pytest

from playbooks.controller.plays import PLAYBOOKS_DIR

PARTIES = PLAYBOOKS_DIR / "roles/base/files/parties"
pytestmark = pytest.mark.skipif(os.geteuid() or not shutil.which("systemd-sysusers"), reason="needs root and systemd")
PASSWD = """\
root:x:0:0::/root:/bin/sh
resolver:x:101:101::/var/spool/resolver:/bin/false
shipper:x:102:101::/nonexistent:/bin/false
former:x:990:101::/home/former:/bin/bash
auditor:x:991:101::/home/auditor:/bin/bash
li:x:1001:101::/home/li:/bin/bash
"""
GROUP = """\
root:x:0:
all:x:101:
gov-operate:x:900:former,li,resolver
gov-supervise:x:901:auditor
systemd-journal:x:902:auditor,shipper
"""


def parties(folder, verb: str, party: str) -> subprocess.CompletedProcess[str]:
    (folder / "etc").mkdir(exist_ok=True)
    (folder / "etc/passwd").write_text(PASSWD)
    (folder / "etc/group").write_text(GROUP)
    (folder / "conf").write_text(f"u {party} - - /home/{party} /bin/bash\nm {party} gov-operate\n")
    script = 'mount --bind "$1/etc" /etc && exec "$2" "$3" "$1/conf"'
    words = ["unshare", "--mount", "sh", "-c", script, "sh", folder, PARTIES, verb]
    return subprocess.run(words, capture_output=True, text=True, timeout=30, check=False)


@pytest.mark.parametrize(("party", "code"), [("resolver", 1), ("former", 0), ("provider", 0)])
def test_party_named_like_an_account_of_the_image_is_refused(tmp_path, party, code) -> None:
    """A fixed list of reserved names cannot cover every image."""
    ended = parties(tmp_path, "check", party)

    assert (ended.returncode, "another name" in ended.stderr) == (code, bool(code)), ended.stderr


def test_party_that_is_no_longer_declared_loses_its_rights(tmp_path) -> None:
    """So does a service that had come by them; a person's account and another reader of the journal keep theirs."""
    ended = parties(tmp_path, "apply", "provider")

    assert ended.returncode == 0, ended.stderr
    groups = {line.split(":")[0]: line.split(":")[3] for line in (tmp_path / "etc/group").read_text().splitlines()}
    assert [groups[name] for name in ("gov-operate", "gov-supervise", "systemd-journal")] == [
        "li,provider",
        "",
        "shipper",
    ]
