"""The role of `kind: app`, run by the real Ansible, installs this example's program."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

import certificates
from certificates.settings import load_settings
from playbooks.controller.plays import PLAYBOOKS_DIR

RECORDING_ACTION = """
import json, pathlib
from ansible.plugins.action import ActionBase

class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        with pathlib.Path(__file__).parents[1].joinpath("files.jsonl").open("a") as log:
            log.writelines(json.dumps(file) + "\\n" for file in self._task.args.get("files", ()))
        return {"stdout": ""}
"""
VARIABLES = {
    **dict.fromkeys(("app_service", "app_host", "app_site", "app_database", "app_database_user"), "permits"),
    "app_address": "127.0.0.1",
    "app_database_password": "secret",
    "app_entrances": [{"site": "east", "name": "proxy", "address": "127.0.0.1", "port": 5000}],
    "app_other_secrets": {"permits": {}},
    "base_host": "permits",
    "base_tls": {"permits": {"certificate": "text"}},
}


def record_role_files(playbooks: Path, folder: Path) -> dict[str, str]:
    """Run the role with actions that change nothing, and return the content of each file that it would write."""
    (folder / "actions").mkdir()
    for name in ("govcloud_host", "govcloud_run"):
        (folder / "actions" / f"{name}.py").write_text(RECORDING_ACTION)
    (folder / "play.yml").write_text(json.dumps([{"hosts": "all", "vars": VARIABLES, "roles": ["app"]}]))
    ansible = {"ANSIBLE_CONFIG": str(playbooks / "ansible.cfg"), "ANSIBLE_ACTION_PLUGINS": str(folder / "actions")}
    argv = [Path(sys.executable).with_name("ansible-playbook"), "-i", "here,", "-c", "local", "play.yml"]
    ended = subprocess.run(
        argv, cwd=folder, env=os.environ | ansible, capture_output=True, text=True, timeout=240, check=False
    )
    assert ended.returncode == 0, ended.stdout + ended.stderr
    files = map(json.loads, (folder / "files.jsonl").read_text().splitlines())
    return {file["path"]: file["content"] for file in files}


@pytest.mark.slow
def test_role_installs_the_whole_program_at_its_released_path(tmp_path: Path) -> None:
    """The role finds the package outside its own folder, and the program accepts the settings that it writes."""
    package, written = Path(certificates.__file__).parent, record_role_files(PLAYBOOKS_DIR, tmp_path)
    sources = (path for path in package.rglob("*") if path.is_file() and "__pycache__" not in path.parts)

    assert {path: text for path, text in written.items() if path.startswith("/opt/govcloud/app-")} == {
        f"/opt/govcloud/app-program/certificates/{path.relative_to(package)}": path.read_text(encoding="utf-8")
        for path in sources
    }
    (tmp_path / "settings.json").write_text(written["/etc/govcloud/app/settings.json"])
    settings = load_settings(tmp_path / "settings.json")
    assert (settings.port, settings.health_port, bool(settings.certificate)) == (443, 8080, True)
