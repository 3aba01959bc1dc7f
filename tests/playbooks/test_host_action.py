"""govcloud's action plugins, run by the real Ansible on this machine."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

PLAYBOOKS = Path(__file__).parent.parent.parent / "playbooks"
CANARY = "canary-3c1e"

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="needs root, as on a host")]


def play(folder: Path, wanted: dict[str, Any], *words: str, action: str = "govcloud_host", throttle: int = 0) -> str:
    """Run one task and return all that Ansible says of it."""
    book = folder / "play.yml"
    task = {action: wanted, "register": "done", "throttle": throttle}
    output = {"ansible.builtin.debug": {"var": "done"}}
    book.write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": [task, output]}]))
    ended = subprocess.run(
        [Path(sys.executable).with_name("ansible-playbook"), "-vvv", "-i", "here,", "-c", "local", *words, book],
        env={**os.environ, "ANSIBLE_CONFIG": str(PLAYBOOKS / "ansible.cfg"), "ANSIBLE_NOCOLOR": "1"},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    return ended.stdout + ended.stderr


def test_host_action_writes_a_file_and_reports_the_change(tmp_path: Path) -> None:
    """Check mode reports the same and writes nothing; a second run changes nothing."""
    file = {"path": str(tmp_path / "a.conf"), "content": f"{CANARY} 泉州 'quoted'\n"}

    assert "changed=1" in play(tmp_path, {"files": [file]}, "--check")
    assert not (tmp_path / "a.conf").exists()
    output = play(tmp_path, {"files": [file]})
    assert "changed=1" in output, output
    assert str(tmp_path / "a.conf") in output
    assert CANARY not in output
    assert (tmp_path / "a.conf").read_text(encoding="utf-8") == file["content"]
    assert "changed=0" in play(tmp_path, {"files": [file]})


@pytest.mark.parametrize(
    ("wanted", "reason"),
    [
        ({"files": [{"path": "/dev/full/a.conf", "content": CANARY}]}, "/dev/full"),
        ({"filez": []}, "filez"),
        ({"machine": "vax"}, "images.*.architecture"),
    ],
)
def test_host_action_that_fails_says_why(tmp_path: Path, wanted: dict[str, Any], reason: str) -> None:
    """The error has the host script's reason or the unknown argument."""
    output = play(tmp_path, wanted)

    assert "failed=1" in output, output
    assert reason in output
    assert CANARY not in output


def test_clock_action_accepts_the_controllers_own_clock(tmp_path: Path) -> None:
    """No time server is given, so nothing could set this machine's clock."""
    output = play(tmp_path, {"limit": "5"}, action="govcloud_clock")

    assert re.search("changed=0 .*failed=0", output), output


def test_run_action_passes_arguments_unchanged(tmp_path: Path) -> None:
    """No shell is involved, the output and exit code are returned, and check mode runs nothing."""
    text = "泉州 $(id) 'quoted' \"twice\" ; {braced}"
    wanted = {"argv": ["/usr/bin/printf", "%s|%s", text, CANARY]}

    output = play(tmp_path, wanted, action="govcloud_run")
    assert json.dumps(f"{text}|{CANARY}", ensure_ascii=False) in output
    assert "changed=1" in output
    assert f"|{CANARY}" not in play(tmp_path, wanted, "--check", action="govcloud_run")


def test_run_action_that_fails_says_how(tmp_path: Path) -> None:
    """The exit code and what the command wrote as its error."""
    output = play(tmp_path, {"argv": ["/bin/sh", "-c", "echo no room >&2; exit 3"]}, action="govcloud_run")

    assert "failed=1" in output
    assert "/bin/sh: exit code 3" in output
    assert "no room" in output


def test_rolling_change_stops_after_the_first_failed_host(tmp_path: Path) -> None:
    """Only hosts of the same service stop, and a host with nothing to change does not fail."""
    hosts = {"a1": "true", "a2": "false", "b1": "true", "a3": "true", "a4": "true"}
    inventory = "".join(f"{host} govcloud_service={host[0]} accepts=/bin/{word}\n" for host, word in hosts.items())
    (tmp_path / "hosts").write_text(inventory)
    (tmp_path / "a4").write_text("new")
    (tmp_path / "a4").chmod(0o644)
    file = {"path": f"{tmp_path}/{{{{ inventory_hostname }}}}", "content": "new", "check": ["{{ accepts }}"]}

    output = play(tmp_path, {"files": [file]}, "-i", str(tmp_path / "hosts"), "--limit", ",".join(hosts), throttle=1)

    assert {host for host in hosts if (tmp_path / host).exists()} == {"a1", "b1", "a4"}, output
    assert re.findall(r"^(\w+) +:.*failed=1", output, re.MULTILINE) == ["a2", "a3"]
    assert re.search(r"\ba2 [^\n]*not changed", output)
