import json
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from commands.secrets_group import load_credentials
from inventories.application_secrets import is_application_secret
from inventories.credentials import list_secret_strings, secret_variables
from playbooks.controller.deployed_cloud import open_cloud
from topology.editing.init import write_template

URL, KEY = "https://robots.example/send?access_token=0f3a9c1e", "SEC5d0b6f2c9a1e"


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    path = write_template(tmp_path / "town")[0]
    receivers = (
        "kind: monitoring\n    receivers: {duty: {kind: dingtalk}, boss: {kind: wecom, departments: [health]}}\n"
        "    remote_write: {ops: {url: 'https://10.250.0.9/w', auth: bearer}, open: {url: 'http://10.250.0.9/w'}}\n"
    )
    path.write_text(path.read_text(encoding="utf-8").replace("kind: monitoring\n", receivers), encoding="utf-8")

    def run(name: str, text: str) -> dict:
        (tmp_path / "secret").write_bytes(text.encode())
        run_cli(cli.app, ["secrets", "receiver", str(path), name, "--from-file", str(tmp_path / "secret"), "--json"])
        output = capsys.readouterr()
        assert "0f3a9c1e" not in output.out + output.err
        return json.loads(output.out)

    return run


def test_secret_saved_by_notepad_reaches_the_role_and_is_redacted(store, tmp_path: Path) -> None:
    assert store("duty", f"\ufeff{URL} \r\n\r\n{KEY}\r\n")["hosts"] == ["monitor-west-1", "monitor-remote-1"]

    deployed = open_cloud(tmp_path / "town/town.yaml", print)
    secrets = load_credentials(deployed)
    assert secret_variables(deployed.registry, secrets)["receiver_secrets"]["duty"] == {
        "__ansible_unsafe": f"{URL}\n{KEY}"
    }
    assert {URL, KEY} <= {*list_secret_strings(secrets)}
    assert all(is_application_secret(name) for name, value in secrets.passwords.items() if URL in value)


def test_token_for_remote_write_reaches_the_role(store, tmp_path: Path) -> None:
    assert store("ops", f"{KEY}\n")["hosts"] == ["monitor-west-1", "monitor-remote-1"]

    deployed = open_cloud(tmp_path / "town/town.yaml", print)
    variables = secret_variables(deployed.registry, load_credentials(deployed))
    assert variables["receiver_secrets"]["ops"] == {"__ansible_unsafe": KEY}


@pytest.mark.parametrize(
    ("name", "text", "code"),
    [
        ("dutty", URL, "receiver-unknown"),
        ("duty", "0f3a9c1e", "receiver-secret-invalid"),
        ("duty", "https://user:0f3a9c1e@robots.example/", "receiver-secret-invalid"),
        ("duty", "https://robots.example:0f3a9c1e/", "receiver-secret-invalid"),
        ("boss", f"{URL}\n{KEY}", "receiver-secret-invalid"),
        ("open", KEY, "receiver-unknown"),
        ("ops", f"{KEY}\n{KEY}", "receiver-secret-invalid"),
        ("boss", "", "receiver-secret-invalid"),
    ],
)
def test_unusable_secret_is_refused(store, name: str, text: str, code: str) -> None:
    assert store(name, text)["error"]["code"] == code
