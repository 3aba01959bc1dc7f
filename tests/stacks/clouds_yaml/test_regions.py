"""Tests of clouds.yaml as people write it: it either logs in as written, or is refused with its file and line."""

import json
import traceback
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

from govcloud.errors import InputInvalid
from stacks.access import read_site_access
from stacks.clouds_yaml.regions import load_region
from stacks.engine.openstack.login import load_login_settings
from tests.stacks.engine.openstack.certificates import secured
from tests.stacks.engine.openstack.fake_site import FakeSite

URL, SECRET = "https://127.0.0.1:1/v3", "Zq7xW"
VALID = f"""\
clouds:
  east:
    auth:
      auth_url: {URL}
      username: admin
      password: {SECRET}
      project_name: admin
    region_name: east
"""
FILE, ENTRY, MISSING = "clouds-yaml-invalid", "clouds-entry-invalid", "clouds-entry-unusable"
MISTAKES = {
    **{f"password starts with {c}": (VALID.replace(SECRET, c + SECRET), FILE, 6) for c in "@%`*!|>[{'\""},
    "password is a comment": (VALID.replace(SECRET, f"#{SECRET}"), ENTRY, 6),
    "password is an anchor": (VALID.replace(SECRET, f"&{SECRET}"), ENTRY, 6),
    "password is a list": (VALID.replace(SECRET, f"[{SECRET}]"), ENTRY, 6),
    "password is a mapping": (VALID.replace(SECRET, f"{{{SECRET}}}"), ENTRY, 6),
    "password has a colon": (VALID.replace(SECRET, f"a: {SECRET}"), FILE, 6),
    "password has a backslash": (VALID.replace(SECRET, f'"\\q{SECRET}"'), FILE, 6),
    "password has a comma": (f"clouds:\n  east:\n    auth: {{auth_url: '{URL}', password: a,{SECRET}: b}}", ENTRY, 3),
    "no space after the colon": (VALID.replace("password: ", "password:"), FILE, 6),
    "full-width colon": (VALID.replace("password: ", "password："), FILE, 6),
    "tab": (VALID.replace("      password", "\tpassword"), FILE, 6),
    "control character": (VALID.replace(SECRET, f"\x1b{SECRET}"), FILE, 6),
    "openrc": (f"export OS_PASSWORD={SECRET}\n", FILE, 1),
    "two documents": (f"{VALID}---\n{VALID}", FILE, 9),
    "recursive alias": ("clouds: &a\n  east: *a\n", FILE, 1),
    "two files joined": (VALID + VALID.replace("east:", "west:"), ENTRY, 9),
    "entry twice": (VALID + VALID.removeprefix("clouds:\n").replace(":1/", ":2/"), ENTRY, 9),
    "entry is text": ("clouds:\n  east: admin\n", ENTRY, 2),
    "entry is empty": ("clouds:\n  east:\n", MISSING, 2),
    "auth is a list": (VALID.replace("      ", "      - "), ENTRY, 3),
    "no user": (VALID.replace("      username: admin\n", ""), ENTRY, 3),
    "misspelt key": (VALID.replace("password", "pasword"), ENTRY, 6),
    "region under auth": (VALID.replace("    region", "      region"), ENTRY, 8),
    "no scheme": (VALID.replace("https://", ""), ENTRY, 4),
    "port is no number": (VALID.replace(":1/", ":PORT/"), ENTRY, 4),
    "unfilled template": (VALID.replace("/v3", "/{version}"), ENTRY, 2),
    "unknown auth type": (f"{VALID}    auth_type: v4password\n", ENTRY, 9),
    "credential without secret": (
        f"clouds:\n  east:\n    auth: {{auth_url: '{URL}', application_credential_id: i}}",
        ENTRY,
        3,
    ),
    "unknown interface": (f"{VALID}    interface: private\n", ENTRY, 9),
    "verify is no boolean": (f"{VALID}    verify: flase\n", ENTRY, 9),
    "override is no URL": (f"{VALID}    compute_endpoint_override: nova\n", ENTRY, 9),
    "no CA file": (f"{VALID}    cacert: nowhere.pem\n", "api-certificate-file-missing", 9),
    "CA file is no PEM": (f"{VALID}    cacert: clouds.yaml\n", ENTRY, 9),
}


@pytest.mark.parametrize(("text", "code", "line"), MISTAKES.values(), ids=MISTAKES)
def test_mistake_is_located_without_showing_the_password(clouds: Path, text: str, code: str, line: int) -> None:
    """Neither the message nor the traceback has the password."""
    clouds.write_text(text, encoding="utf-8")

    with pytest.raises(InputInvalid) as caught:
        load_region("east")

    error = caught.value
    assert (error.code, error.where) == (code, f"{clouds}:{line}")
    assert SECRET not in "".join([error.say("en"), error.say("zh"), *traceback.format_exception(error)])


SPELLINGS = {
    "BOM and CRLF": VALID.replace("\n", "\r\n").encode("utf-8-sig"),
    "no-break spaces": VALID.replace(" ", "\u00a0").encode(),
    "UTF-16": VALID.encode("utf-16"),
    "GBK comment": f"# 生产中心\n{VALID}".encode("gbk"),
    "JSON with tabs": json.dumps(yaml.safe_load(VALID), indent="\t").encode(),
    "dashes": VALID.replace("_", "-").encode(),
    "old names": VALID.replace("project_name", "tenant_name").encode(),
    "no auth level": VALID.replace("    auth:\n", "").replace("      ", "    ").encode(),
    "merged from another entry": (
        VALID.replace("  east:", "  base: &base").replace("name: east", "name: other")
        + "  east:\n    <<: *base\n    region_name: east\n"
    ).encode(),
    "one region as text": VALID.replace("region_name", "regions").encode(),
    "empty keys": f"{VALID}    cacert:\n    interface: ''\n".encode(),
    "interface as in openrc": f"{VALID}    interface: publicURL\n".encode(),
    "Terraform's option": VALID.replace("      username", "      allow_reauth: true\n      username").encode(),
    "mistake in another entry": f"{VALID}  west: {{auth: [], verify: a, verify: b}}\n".encode(),
}


@pytest.mark.parametrize("content", SPELLINGS.values(), ids=SPELLINGS)
def test_other_spelling_gives_the_same_login(clouds: Path, content: bytes) -> None:
    """The user and the project are in the default domain, as for the OpenStack client."""
    clouds.write_bytes(content)

    login = load_login_settings({"cloud": "east"})

    assert (login.method, login.region, login.interface, login.verify) == ("v3password", "east", "public", True)
    assert login.auth == {
        "auth_url": URL,
        "username": "admin",
        "password": SECRET,
        "project_name": "admin",
        "user_domain_id": "default",
        "project_domain_id": "default",
    }


@pytest.mark.parametrize("password", ["密码", "模式"])
def test_gbk_value_is_refused_at_its_line(clouds: Path, password: str) -> None:
    """In GBK, 模式 is also valid UTF-8, and only the comment shows that the file is not."""
    clouds.write_bytes(f"{VALID.replace(SECRET, password)}# 生产中心\n".encode("gbk"))

    with pytest.raises(InputInvalid) as caught:
        load_region("east")

    assert caught.value.where == f"{clouds}:{VALID.partition(SECRET)[0].count(chr(10)) + 1}"
    assert "GBK" in caught.value.say("en")


@pytest.mark.parametrize("password", ["0123", "1_000", "1.10", "12:30", "yes", "2026-01-01", "a{b}%c", "密码"])
def test_password_reaches_keystone_as_written(clouds: Path, site: FakeSite, password: str) -> None:
    """YAML would turn these into numbers, booleans or dates."""
    clouds.write_text(VALID.replace(URL, f"{site.url}/identity/v3").replace(SECRET, password), encoding="utf-8")

    load_region("east").get_session().get_token()

    assert site.logins[0]["auth"]["identity"]["password"]["user"]["password"] == password


def test_secure_yaml_supplies_the_password(clouds: Path) -> None:
    """A mistake in secure.yaml is reported in that file."""
    clouds.write_text(VALID.replace(f"      password: {SECRET}\n", ""))
    secure = clouds.with_name("secure.yaml")
    secure.write_text("clouds:\n  east:\n    auth:\n      password: '@x'\n")
    assert load_region("east").auth["password"] == "@x"

    secure.write_text(secure.read_text().replace("'", ""))
    with pytest.raises(InputInvalid) as caught:
        load_region("east")
    assert caught.value.where == f"{secure}:4"


def test_application_credential_needs_no_auth_type(clouds: Path) -> None:
    """Terraform and Pulumi infer it, so files written for them omit it."""
    auth = {"auth_url": URL, "application_credential_id": "i", "application_credential_secret": "s"}
    clouds.write_text(json.dumps({"clouds": {"east": {"auth": auth}}}))

    assert load_login_settings({"cloud": "east"}).method == "v3applicationcredential"


def test_entry_named_envvars_is_read_from_the_environment(clouds: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """That is openstacksdk's name for the variables of an openrc script."""
    clouds.write_text(VALID)
    for name, value in {"AUTH_URL": URL, "USERNAME": "rc", "PASSWORD": "p", "PROJECT_ID": "1"}.items():
        monkeypatch.setenv(f"OS_{name}", value)

    assert (load_region("envvars").auth["username"], load_region("east").auth["username"]) == ("rc", "admin")


@pytest.mark.parametrize("fault", ["invalid", "empty", "folder", "dangling link", "variable names no file"])
def test_unusable_file_is_never_replaced_by_the_next(clouds: Path, monkeypatch: pytest.MonkeyPatch, fault: str) -> None:
    """The next file in the search path has an entry of the same name, and is used only while there is no first."""
    other = clouds.parent / "config" / "openstack" / "clouds.yaml"
    other.parent.mkdir(parents=True)
    other.write_text(VALID)
    assert read_site_access("east").auth_url == URL
    faults: dict[str, Callable[[], object]] = {
        "invalid": lambda: clouds.write_text("clouds: ["),
        "empty": clouds.touch,
        "folder": clouds.mkdir,
        "dangling link": lambda: clouds.symlink_to("unmounted"),
        "variable names no file": lambda: monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(clouds)),
    }
    faults[fault]()

    for read in (read_site_access, load_region):
        with pytest.raises(InputInvalid) as caught:
            read("east")
        assert str(clouds) in caught.value.say("en")


@pytest.mark.parametrize(
    ("setting", "is_insecure"),
    [
        *((text, True) for text in ("insecure: true", "insecure: 'True'", "verify: 'false'", "verify: no")),
        ("verify: true\n    insecure: yes\n    cacert: nowhere.pem", True),
        ("insecure: 'false'", False),
    ],
)
def test_administrator_and_departments_verify_alike(clouds: Path, setting: str, *, is_insecure: bool) -> None:
    """`insecure: true` means the same as `verify: false`, however it is spelled."""
    clouds.write_text(f"{VALID}    {setting}\n")

    assert bool(read_site_access("east").insecure) is is_insecure
    assert load_login_settings({"cloud": "east"}).verify is not is_insecure


def test_tls_files_in_other_forms_reach_both_logins(clouds: Path) -> None:
    """`verify` may name the CA file, and `cert` may hold the key too."""
    _, authority = secured(clouds.parent)
    both = str(authority.with_name("server.pem"))
    clouds.write_text(f"{VALID}    verify: {authority}\n    cert: {both}\n")

    access, login = read_site_access("east"), load_login_settings({"cloud": "east"})

    assert (access.ca_file, (access.cert, access.key)) == (login.verify, login.cert) == (str(authority), (both, both))
