"""The rendered Ansible inventory: connection variables, and protection against template injection."""

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from inventories.ansible import (
    UNSAFE,
    SshTarget,
    connection_variables,
    mark_unsafe,
    render_host_variables,
    render_script_inventory,
    render_static_inventory,
)
from inventories.connections import HostRoute
from inventories.derive import Inventory, derive_inventory
from inventories.jumps import JumpChain
from tests.inventories import clouds

BIN = Path(sys.executable).parent
PLAY = """\
- name: Look
  hosts: all
  gather_facts: false
  tasks:
    - name: Print every variable there is
      ansible.builtin.debug:
        msg: "{{ text }} {{ rows }} {{ nested.inner }}"
    - name: Use one where Ansible evaluates
      ansible.builtin.assert:
        that: text is defined
"""


def ssh_targets(inventory: Inventory) -> dict[str, SshTarget]:
    """Return the same SSH target for every host."""
    return dict.fromkeys(inventory.variables, SshTarget(Path("/run/k"), Path("/home/u/known_hosts"), "id-1"))


def test_inventory_marks_every_string_as_unsafe() -> None:
    """This includes strings in nested lists and mappings."""
    inventory = derive_inventory(clouds.hosts())
    hostvars = render_script_inventory(inventory, ssh_targets(inventory))["_meta"]["hostvars"]

    assert not [bare for variables in hostvars.values() for bare in list_unmarked_strings(variables)]
    assert list_unmarked_strings({"rows": [{"name": "bare"}]}) == ["bare"]


def test_host_output_equals_its_part_of_the_list_output() -> None:
    """`--host` and `--list` never differ."""
    inventory = derive_inventory(clouds.hosts())

    listed = render_script_inventory(inventory, ssh_targets(inventory))["_meta"]["hostvars"]["quorum-far-1"]
    assert render_host_variables(inventory, ssh_targets(inventory), "quorum-far-1") == listed


def test_inventory_requires_known_host_keys() -> None:
    """Ansible never connects to a host whose key is unknown."""
    inventory = derive_inventory(clouds.hosts())

    for variables in render_script_inventory(inventory, ssh_targets(inventory))["_meta"]["hostvars"].values():
        options = variables["ansible_ssh_common_args"][UNSAFE]
        assert "-o StrictHostKeyChecking=yes" in options
        assert 'UserKnownHostsFile="/home/u/known_hosts"' in options


def test_default_connection_variables_are_unchanged() -> None:
    """These are the variables for a topology without `access` settings."""
    inventory = derive_inventory(clouds.hosts())
    target = SshTarget(Path("/run/k"), Path("/home/u/known_hosts"), "id-1")

    connection = connection_variables(inventory, target, "quorum-far-1")
    assert connection.pop("ansible_ssh_common_args").startswith(
        "-o 'UserKnownHostsFile=\"/home/u/known_hosts\"' -o GlobalKnownHostsFile=/dev/null "
        "-o StrictHostKeyChecking=yes -o IdentitiesOnly=yes "
    )
    assert connection == {
        "ansible_host": inventory.variables["quorum-far-1"]["govcloud_address"],
        "ansible_user": "debian",
        "ansible_ssh_private_key_file": "/run/k",
        "ansible_ssh_args": "-o ControlMaster=auto -o ControlPersist=60s",
        "ansible_ssh_host_key_checking": "true",
        "govcloud_server": "id-1",
    }


def test_floating_address_uses_the_planned_address_as_host_key_alias() -> None:
    """Host keys are stored under the planned address, whichever address is connected to."""
    inventory = derive_inventory(clouds.hosts())
    address = str(inventory.variables["quorum-far-1"]["govcloud_address"])
    jump = JumpChain(("ops@a.example", "ops@b.example:2222"), Path("/run/ssh_config"))
    target = SshTarget(Path("/run/k"), Path("/home/u/known_hosts"), "id-1", "ubuntu", HostRoute("198.51.100.7", jump))

    connection = connection_variables(inventory, target, "quorum-far-1")
    assert (connection["ansible_host"], connection["ansible_user"]) == ("198.51.100.7", "ubuntu")
    assert f"-o HostKeyAlias={address}" in connection["ansible_ssh_common_args"]
    assert "-F /run/ssh_config -J ops@a.example,ops@b.example:2222 " in connection["ansible_ssh_common_args"]


@pytest.fixture
def payload(tmp_path: Path) -> tuple[Inventory, Path]:
    """Return an inventory with a template in every string, and the file that evaluating it would create."""
    marker = tmp_path / "sprung"
    live = f"{{{{ lookup('ansible.builtin.pipe', 'touch {marker}') }}}}"
    variables = {"govcloud_address": live, "text": live, "rows": [live, {"k": live}], "nested": {"inner": live}}
    return Inventory((), {"host-1": variables}, {"group_a": ("host-1",)}), marker


def play(tmp_path: Path, *inventory: str) -> str:
    """Run the play against an inventory and return what Ansible printed."""
    (tmp_path / "play.yml").write_text(PLAY, encoding="utf-8")
    argv = [
        str(arg)
        for arg in (BIN / "ansible-playbook", *inventory, "-e", "ansible_connection=local", tmp_path / "play.yml")
    ]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=120, check=False, cwd=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    return str(done.stdout)


def write_inventory_script(folder: Path, answer: Mapping[str, Any]) -> str:
    """Write an inventory script that answers `--list` and return its path."""
    (folder / "answer.json").write_text(json.dumps(answer), encoding="utf-8")
    path = folder / "inventory.sh"
    path.write_text(f"#!/bin/sh\nexec cat '{folder}/answer.json'\n", encoding="utf-8")
    path.chmod(0o755)
    return str(path)


@pytest.mark.slow
def test_template_in_the_script_inventory_is_not_evaluated(payload: tuple[Inventory, Path], tmp_path: Path) -> None:
    """Templates in variables reach the play as plain text."""
    inventory, marker = payload

    printed = play(
        tmp_path, "-i", write_inventory_script(tmp_path, render_script_inventory(inventory, ssh_targets(inventory)))
    )

    assert "lookup(" in printed
    assert not marker.exists()


@pytest.mark.slow
def test_template_in_the_static_inventory_is_not_evaluated(payload: tuple[Inventory, Path], tmp_path: Path) -> None:
    """The file that `deploy` passes to Ansible is as safe as the script."""
    inventory, marker = payload
    file = tmp_path / "inventory.json"
    file.write_text(json.dumps(render_static_inventory(inventory, ssh_targets(inventory))), encoding="utf-8")

    printed = play(tmp_path, "-i", str(file))

    assert "lookup(" in printed
    assert not marker.exists()


@pytest.mark.slow
def test_unmarked_template_is_evaluated(payload: tuple[Inventory, Path], tmp_path: Path) -> None:
    """This is the positive control that shows that the two tests above can fail."""
    inventory, marker = payload
    bare = {"_meta": {"hostvars": {"host-1": dict(inventory.variables["host-1"])}}, "all": {"hosts": ["host-1"]}}

    play(tmp_path, "-i", write_inventory_script(tmp_path, bare))

    assert marker.exists()


def test_mark_unsafe_leaves_non_strings_unchanged() -> None:
    """Only strings can be templates."""
    assert mark_unsafe({"a": 1, "b": True, "c": None, "d": ("x",)}) == {
        "a": 1,
        "b": True,
        "c": None,
        "d": [{UNSAFE: "x"}],
    }


def list_unmarked_strings(value: object) -> list[str]:
    """Return every string value that carries no mark."""
    if isinstance(value, str):
        return [value]
    if isinstance(value, dict):
        return (
            [] if set(value) == {UNSAFE} else [bare for item in value.values() for bare in list_unmarked_strings(item)]
        )
    return [bare for item in value for bare in list_unmarked_strings(item)] if isinstance(value, list) else []


UNSAFE_CONFIG = Path(__file__).with_name("unchecked.cfg").read_text(encoding="utf-8")
UNSAFE_ARGUMENTS = UNSAFE_CONFIG.partition("ssh_args = ")[2].strip()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("config", "environ"),
    [
        (UNSAFE_CONFIG, {}),
        (
            "",
            {"ANSIBLE_SSH_HOST_KEY_CHECKING": "False"}
            | {f"ANSIBLE_SSH_{kind}ARGS": UNSAFE_ARGUMENTS for kind in ("", "COMMON_", "EXTRA_")},
        ),
    ],
)
def test_user_settings_cannot_turn_off_host_key_checks(tmp_path: Path, config: str, environ: dict[str, str]) -> None:
    """`ssh -G` prints the settings instead of connecting. As a control, they do affect a host of another inventory."""
    inventory = Inventory((), {"ours": {"govcloud_address": "127.0.0.1"}}, {})
    document = render_static_inventory(inventory, {"ours": SshTarget(tmp_path / "key", tmp_path / "known_hosts")})
    document["all"]["hosts"]["other"] = {"ansible_host": "127.0.0.1"}
    (tmp_path / "hosts.json").write_text(json.dumps(document))
    (tmp_path / "ansible.cfg").write_text(config)
    (ssh := tmp_path / "ssh").write_text('#!/bin/sh\nexec ssh -F /dev/null -G "$@"\n')
    ssh.chmod(0o755)
    environ = environ | {"ANSIBLE_CONFIG": str(tmp_path / "ansible.cfg"), "ANSIBLE_SSH_EXECUTABLE": str(ssh)}
    argv = [BIN / "ansible", "all", "-i", "hosts.json", "-m", "raw", "-a", "true", "--tree", tmp_path]

    subprocess.run(argv, env=os.environ | environ, cwd=tmp_path, stdin=subprocess.DEVNULL, timeout=120, check=True)

    ours, other = (set(json.loads((tmp_path / host).read_text())["stdout_lines"]) for host in ("ours", "other"))
    assert {"stricthostkeychecking true", f"userknownhostsfile {tmp_path / 'known_hosts'}"} <= ours
    assert {"stricthostkeychecking false", "userknownhostsfile /dev/null"} <= other
