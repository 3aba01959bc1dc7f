"""The Patroni role's refusal to start an empty database, run by Ansible on local stand-ins for the hosts."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from playbooks.controller.host_package import build_host_package
from playbooks.controller.plays import PLAYBOOKS_DIR

ROLE = PLAYBOOKS_DIR / "roles" / "patroni"
TASKS = ("Look for backups", "Refuse to start an empty database", "Leave an empty standby cluster")
HOME = yaml.safe_load((PLAYBOOKS_DIR / "roles/backup/defaults/main.yml").read_text())["backup_home"]
REPOSITORIES: dict[str, dict[str, Any]] = {
    "store": {"govcloud_server": "1"},
    "unreachable": {"govcloud_server": "4", "ansible_connection": "ssh", "ansible_ssh_executable": "/bin/false"},
    "unbuilt": {"ansible_connection": "ssh", "ansible_ssh_executable": "/bin/false"},
}


def build_host(
    service: str, archives: list[list[str]], *, is_empty: bool = True, is_dr: bool = False
) -> dict[str, Any]:
    return {
        "govcloud_service": service,
        "patroni_name": service,
        "patroni_scope": service + "-dr" * is_dr,
        "patroni_standby_of": [service] * is_dr,
        "patroni_archives": archives,
        "patroni_found": {"stdout": json.dumps({"empty": is_empty})},
    }


def run_tasks(folder: Path, hosts: dict[str, dict[str, Any]], home: Path) -> dict[str, str]:
    """Return each host's failure, or else whether it may create a database."""
    tasks = [one for one in yaml.safe_load((ROLE / "tasks/main.yml").read_text()) if one["name"].startswith(TASKS)]
    (folder / "vars.yml").write_text((ROLE / "vars/main.yml").read_text().replace(HOME, str(home)))
    outcome = "{{ refusal | default(patroni_may_initialize | string) }}"
    block = {
        "block": tasks,
        "rescue": [{"set_fact": {"refusal": "{{ ansible_failed_result.msg }}"}}],
        "always": [{"copy": {"content": outcome, "dest": f"{folder}/{{{{ inventory_hostname }}}}.out"}}],
    }
    play = {"hosts": list(hosts), "gather_facts": False, "vars_files": ["vars.yml"], "tasks": [block]}
    local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (folder / "play.yml").write_text(json.dumps([play]))
    (folder / "hosts.json").write_text(json.dumps({"all": {"vars": local, "hosts": hosts | REPOSITORIES}}))
    argv = [Path(sys.executable).with_name("ansible-playbook"), "-i", "hosts.json", "play.yml"]
    done = subprocess.run(
        argv, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return {host: (folder / f"{host}.out").read_text() for host in hosts}


@pytest.mark.slow
def test_only_a_cluster_that_provably_has_no_backups_is_created(tmp_path: Path) -> None:
    """A backup of the DR cluster counts too. A node whose peer has data waits for that peer."""
    (full := tmp_path / "home/backup/lost-dr/20270101-013000F").mkdir(parents=True)
    (full / "backup.manifest").touch()
    lost = [["store", "lost"], ["store", "lost-dr"]]
    hosts = {
        "new": build_host("new", [["store", "new"], ["unbuilt", "new"]]),
        "plain": build_host("plain", []),
        "lost": build_host("lost", lost),
        "lost-dr": build_host("lost", lost, is_dr=True),
        "unknown": build_host("unknown", [["store", "unknown"], ["unreachable", "unknown"]]),
        "joining": build_host("running", lost),
        "running": build_host("running", lost, is_empty=False),
    }

    found = run_tasks(tmp_path, hosts, tmp_path / "home")

    assert [found[host] for host in ("new", "plain", "joining", "running")] == ["True", "True", "False", "False"]
    assert "it has backups on store. Run `govcloud restore --rebuild`" in found["lost"]
    assert "because lost has none either" in found["lost-dr"]
    assert "because unreachable cannot be searched" in found["unknown"]


def test_a_repository_without_its_volume_gives_no_answer(tmp_path: Path) -> None:
    """Its empty mount point says nothing about the backups."""
    script = yaml.safe_load((ROLE / "vars/main.yml").read_text())["patroni_find_backups"]
    assert HOME in script
    argv = ["sh", "-c", script.replace(HOME, str(tmp_path / "sealed")), "sh"]
    outputs = [
        subprocess.run([*argv, mount, "db"], capture_output=True, timeout=60, check=False).stdout
        for mount in (tmp_path, "/")
    ]
    assert outputs == [b"", b"none\n"]


@pytest.mark.parametrize(("word", "code"), [("refused", 1), ("allowed", 0)])
def test_patroni_runs_initdb_only_if_the_deployment_allowed_it(tmp_path: Path, word: str, code: int) -> None:
    """The refusal holds after a boot too, when no deployment is running."""
    (programs := tmp_path / "15/bin").mkdir(parents=True)
    (programs / "postgres").touch()
    (programs / "initdb").symlink_to("/bin/true")
    (tmp_path / "initdb").write_text(f"{word}\n")
    script = build_host_package()["patroni_initdb"].replace("/etc/patroni", str(tmp_path))
    argv = ["sh", "-c", script.replace("/usr/lib/postgresql", str(tmp_path))]
    assert subprocess.run(argv, capture_output=True, timeout=60, check=False).returncode == code
    assert "initdb: {{ patroni_tools }}/patroni_initdb" in (ROLE / "templates/patroni.yml.j2").read_text()
