"""Tests that secrets anywhere in a topology are found, and that no finding repeats them."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.topology.application_town import write_files
from tests.topology.prefecture import NOTES, PREFECTURE, review_prefecture, write_prefecture
from tests.topology.town import ROOT
from topology.diagnostics.secrets import has_secret, hide_secrets
from topology.validate import validate

SECRET = "Zw#7tq2026x"
KEY = "4f9a1c7e2b8d4a6f9c3e"


@pytest.mark.parametrize(
    ("text", "secret"),
    [
        ("ipmitool -I lanplus -U ADMIN -P calvin power off", "calvin"),
        ("sshpass -p hunter ssh oob", "hunter"),
        ("mysql -uroot -phunter notes", "hunter"),
        ("redis-cli -a hunter ping", "hunter"),
        ("curl -u admin:hunter http://10.0.0.1", "hunter"),
        ("/opt/power --password hunter off", "hunter"),
        ("/opt/power -p Admin@123 off", "Admin@123"),
        ("env PGPASSWORD=hunter psql", "hunter"),
        ("postgresql://office:hunter@10.0.0.1/heads", "hunter"),
        (f"https://oss.example/a.jar?Expires=1&Signature={KEY}", KEY),
        (f"/api/notes?access_token={KEY}", KEY),
        (f"http://10.250.0.9/bot/v2/hook/{KEY}", KEY),
        ("Authorization=Basic YWRtaW46YWRtaW4=", "YWRtaW46YWRtaW4="),
        (f"Cookie=JSESSIONID={KEY}", KEY),
        ('{"password": "hunter"}', "hunter"),
        ("spring.datasource.password = hunter", "hunter"),
        ("<password>hunter</password>", "hunter"),
        ("CREATE USER a WITH PASSWORD 'hunter'", "hunter"),
        ("mariadb-server mysql-server/root_password password hunter", "hunter"),
        (f"Authorization=Bearer {KEY}.{{suffix}}", KEY),
        (f"Authorization=Bearer nbt_probe0000000.{KEY}", KEY),
        ("login(user=user, password='hunter').save()", "hunter"),
        ("connect(password=Zw2026x).close()", "Zw2026x"),
        ("password=secret)7Xq", "7Xq"),
        ("password=Admin@123-$SITE", "Admin@123"),
        ("LTAI" + "5tMadeUpKey00000", "5tMadeUpKey00000"),
        ("-----BEGIN OPENSSH " + "PRIVATE KEY----- b3Blbn", "b3Blbn"),
    ],
)
def test_secret_in_a_setting_is_found_and_hidden(text: str, secret: str) -> None:
    """Even an ordinary word counts where the syntax says that it is a password."""
    assert has_secret(text)
    assert secret not in hide_secrets(text)


@pytest.mark.parametrize(
    "text", ["初始密码Admin@123", "口令：123456", "login admin/Admin@123", "the password is Zw2026x"]
)
def test_secret_in_prose_is_found(text: str) -> None:
    """Titles, reasons and comments give passwords without any fixed syntax."""
    assert has_secret(text, is_prose=True)


@pytest.mark.parametrize(
    "text",
    [
        "password={{ db.password }}",
        "Authorization=Bearer {token}",
        "Authorization=Bearer nbt_probe0000000.{probe_token}",
        "Authorization: Token v2_probe01-{{ token }}",
        "Authorization: Bearer nbt_probe0000000.${TOKEN}",
        "curl -H 'Authorization: Bearer nbt_probe0000000.$TOKEN'",
        "API_TOKEN=nbt_probe0000000.$PROBE_TOKEN",
        'headers = {"Authorization": "Bearer nbt_probe0000000." + token}',
        "Token(user=user, key=key, token=token).save()",
        "print(login(user, password=admin_password))",
        "tokens.append(Token(secret=settings.probe))",
        "--password-file /etc/power/secret",
        "PGPASSWORD=$DB_PASSWORD psql",
        "password = params[:password]",
        "token = request.token",
        "ipmitool -f /etc/ipmi/password -E power off",
        "grant_type=client_credentials",
        "bypass=always",
        "NOPASSWD: ALL",
        "mkdir -p /srv/Notes2026",
        "psql -p 5432 --no-password notes",
        "postgresql://office@10.0.0.1:5432/heads",
        "password_encryption=scram-sha-256",
    ],
)
def test_reference_to_a_secret_is_not_a_secret(text: str) -> None:
    """Placeholders, variables, files and settings about passwords are how secrets should be handled."""
    assert not has_secret(text)


@pytest.mark.parametrize(
    "text",
    ["密码管理局", "Password: self-service reset", "商用密码 GB/T39786-2021 改造", "Token service 2026", "Basic information",
     "password rotated 2026-11-02", "口令：见 OPS-20311"],
)  # fmt: skip
def test_prose_about_passwords_is_not_a_secret(text: str) -> None:
    """Offices, standards and tickets are named next to such words."""
    assert not has_secret(text, is_prose=True)


def test_example_programs_hold_no_secrets() -> None:
    """Real configuration files and scripts are the test for false alarms."""
    files = [one for one in ROOT.glob("examples/*/files/**/*") if one.is_file() and one.suffix != ".pyc"]
    lines = [line.strip() for file in files for line in file.read_text(encoding="utf-8").splitlines()]

    assert len(lines) > 100
    assert [line for line in lines if has_secret(line, is_prose=line.startswith("#"))] == []


@pytest.mark.parametrize(
    ("changes", "rule"),
    [
        ({"sites.east.power_off.command": ["/opt/power", "--password", SECRET, "off"]}, "T821"),
        ({"duties.supervise.office.evidence": f"postgresql://office:{SECRET}@10.0.0.1/heads"}, "T821"),
        ({"app.probe.login": [{"post": "/login", "json_body": {"user": {"Password": SECRET}}}]}, "T821"),
        ({"accepted_drift": [{"id": "a", "reason": {"zh": f"密码 {SECRET}"}, "until": "2027-01-01"}]}, "T821"),
        ({f"departments.{name}.title.en": f"Password {SECRET}" for name in ("cloud", "health")}, "T566"),
        ({"services.watch.webhook": f"https://relay/{SECRET}?a=1"}, "T109"),
        ({"sites.east.power_off.command": f"/opt/power off {SECRET}"}, "T108"),
        ({"app.needs.token.secret": SECRET}, "T112"),
        ({"app.probe.headers": {"X-Key": "{{" + SECRET}}, "T015"),
        ({"sites.east.password": SECRET}, "T101"),
    ],
)
def test_finding_does_not_repeat_the_secret(changes: dict[str, Any], rule: str, tmp_path: Path) -> None:
    """That also holds for the errors and warnings of other rules that would quote the value."""
    findings = review_prefecture(tmp_path, changes)

    assert rule in {one.id for one in findings}
    assert SECRET not in json.dumps([one.document() for one in findings])


def test_secret_under_a_header_can_be_accepted(tmp_path: Path) -> None:
    """`accepted` cannot name a key with capital letters, so the finding is at the key's parent."""
    accepted = {"finding": "T821", "at": f"{NOTES}.probe.headers", "reason": {"en": "Public."}, "until": "2030-01-01"}

    checked = validate([write_prefecture(tmp_path, {"app.probe.headers": {"X-Token": KEY}, "accepted": [accepted]})])

    assert [one.finding.id for one in checked.accepted] == ["T821"]


@pytest.mark.parametrize(("comment", "expected"), [(f"BMC password: {SECRET}", 1), ("BMC password: ask Li", 0)])
def test_secret_in_a_comment_is_reported_at_its_line(comment: str, expected: int, tmp_path: Path) -> None:
    """The finding's path is the entry that the comment is in."""
    (tmp_path / "cloud.yaml").write_text(PREFECTURE.replace("  west:\n", f"  west:  # {comment}\n"), encoding="utf-8")

    findings = validate([tmp_path / "cloud.yaml"]).findings

    assert [(one.id, one.path, one.place.line) for one in findings] == [("T822", "sites.west", 8)] * expected


@pytest.mark.parametrize(
    ("line", "rules"),
    [
        (f"password = {SECRET}", ["T823"]),
        ("password = {{ db.password }}", []),
        ("home = https://github.com/a", []),
    ],
)
def test_program_file_is_reported_at_its_line(line: str, rules: list[str], tmp_path: Path) -> None:
    """The finding names the file and the line, but not its content."""
    write_files(tmp_path, {"apps/notes/etc/notes.conf.j2": f"# Settings\n{line}\n"})

    findings = review_prefecture(tmp_path, {"app.program.files": "apps/notes"})

    assert [(one.id, Path(one.place.file).name, one.place.line) for one in findings] == [
        (rule, "notes.conf.j2", 2) for rule in rules
    ]
    assert SECRET not in json.dumps([one.document() for one in findings])


@pytest.mark.parametrize(
    ("file", "code", "lines"),
    [
        ("set_up.py", "value = read()\nToken(user=user, token=value).save()", []),
        ("set_up.py", "for pw1 in read():\n    user.password = pw1\n    login(password=pw1, user=user)", []),
        ("set_up.rb", "initial = read\nUser.create!(password: initial, admin: true)", []),
        ("set-up", "#!/usr/bin/python3\nvalue = read()\nlogin(password=value)", []),
        ("set-up", "#!/bin/sh\necho hunter\nPGPASSWORD=hunter psql", [3]),
        ("set_up.py", "hunter = read()\nlogin(password='hunter')\nconnect('user=a password=hunter')", [2, 3]),
        ("set_up.py", "hunter = read()\nlogin()  # password=hunter", [2]),
        ("set_up.py", 'SETTINGS = """\npassword=hunter\n"""', [2]),
    ],
)
def test_variable_in_source_code_is_not_a_secret(file: str, code: str, lines: list[int], tmp_path: Path) -> None:
    """The same word in a string, a comment or a shell script is one."""
    write_files(tmp_path, {f"apps/notes/opt/notes/{file}": code})

    findings = review_prefecture(tmp_path, {"app.program.files": "apps/notes"})

    assert [one.place.line for one in findings if one.id == "T823"] == lines


@pytest.mark.parametrize(("value", "rules"), [("hunter", ["T821"]), ("{{ token }}", [])])
def test_variable_of_a_container_is_judged_with_its_name(value: str, rules: list[str], tmp_path: Path) -> None:
    """The value alone is an ordinary word."""
    container = {"image": {"file": "a.tar", "sha256": "1" * 64}, "environment": {"ADMIN_PASSWORD": value}}

    findings = review_prefecture(tmp_path, {"app.program.containers": {"web": container}})

    assert [one.id for one in findings if one.id.startswith("T82")] == rules
