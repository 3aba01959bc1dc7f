"""Rendering a program's templates in the sandbox, installing its files, and keeping secrets out of messages."""

import os
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote

import pytest
from psycopg.conninfo import conninfo_to_dict

from playbooks.host.applications.files import InstallRecord, RenderedFile, install_files, render_files
from playbooks.host.applications.reporting import InstallFailed, summarize_output
from playbooks.host.applications.settings import HostPaths
from tests.playbooks.host.applications.hosts import SECRETS, build_settings


def test_templates_get_the_values_of_every_kind_of_need() -> None:
    """Only templates are rendered, and only they are closed to other users."""
    names = "app.url app.port docs.endpoint docs.access_key docs.secret_key uploads.path sso.url key db.url"
    template = "".join(f"{{{{ {name} }}}}\n" for name in names.split()).encode()
    sources = {"etc/desk.j2": template, "etc/raw": b"{{ key }}\xff", "usr/bin/run": b"#!/bin/sh\n"}

    rendered, raw, script = render_files(build_settings(sources))

    *values, url = rendered.content.decode().splitlines()
    assert values == [
        *("https://desk.roads.smallcity.internal", "3000", "https://127.0.0.1:18080", "roads_desk_docs:s3"),
        *(SECRETS["docs"], "/srv/desk/uploads", "https://127.0.0.1:18443", SECRETS["key"]),
    ]
    expected = {"port": "15432", "dbname": "roads_desk_db", "password": SECRETS["db"], "sslmode": "verify-full"}
    assert conninfo_to_dict(url).items() >= expected.items()
    assert (raw.content, rendered.mode, raw.mode, script.mode) == (sources["etc/raw"], 0o640, 0o644, 0o755)


@pytest.mark.parametrize(
    "template",
    [
        b"{{ application_secrets }}",
        b"{{ db.nothing }}",
        b"{% include 'other.conf' %}",
        b"{{ key.__class__.__name__ }}",
        b"{% if %}",
        b"{{ db[db.password] }}",
        b"{{ 'x' * db.port * 1000000 }}",
        b"{{ 'x' * 5000000 }}",
        b"\xff",
        pytest.param(
            b"{% for a in range(99999) %}{% for b in range(99999) %}{% endfor %}{% endfor %}", marks=pytest.mark.slow
        ),
    ],
)
def test_faulty_template_is_named_without_a_secret(template: bytes) -> None:
    """Unknown values, other files, Python's internals, and too much memory, output or time are all refused."""
    with pytest.raises(InstallFailed, match=r"etc/bad\.j2") as raised:
        render_files(build_settings({"etc/good.j2": b"{{ key }}", "etc/bad.j2": template}))

    assert raised.value.code == "template"
    assert SECRETS["db"] not in str(raised.value)


def test_unset_given_secret_names_the_command() -> None:
    """It is an error even if no template uses the secret."""
    with pytest.raises(InstallFailed, match=r"govcloud app secret .*roads-desk key"):
        render_files(replace(build_settings(), secrets={"db": SECRETS["db"]}))


def test_files_that_leave_the_program_are_removed(tmp_path: Path) -> None:
    """That includes those of an installation that was cut short. Other files stay, and unchanged ones are not written."""
    paths, kept = HostPaths(tmp_path), RenderedFile("/etc/kept", b"1", is_private=True)
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/foreign").touch()
    files = [kept, RenderedFile("/etc/old", b""), RenderedFile("/etc/foreign/impossible", b"")]
    with pytest.raises(FileExistsError):
        install_files(paths, InstallRecord(paths), "files", files, os.getegid())
    before = (tmp_path / "etc/kept").stat()

    install_files(paths, InstallRecord(paths), "files", [kept], os.getegid())

    assert sorted(path.name for path in (tmp_path / "etc").iterdir()) == ["foreign", "kept"]
    assert ((tmp_path / "etc/kept").stat().st_ino, before.st_mode & 0o777) == (before.st_ino, 0o640)


def test_summary_keeps_the_cause_and_drops_secrets() -> None:
    """A long stack trace does not displace the message, and a secret at the cut of a long line leaves no part."""
    key = "first-line-of-key\nsecond-line-of-key"
    lines = [f"url={quote(SECRETS['key'], safe='')}", "x" * 290 + SECRETS["db"], "second-line-of-key", "no such table"]

    summary = summarize_output("\n".join([*lines, *(f"\tat frame{n}()" for n in range(80))]), [*SECRETS.values(), key])

    assert summary.endswith("no such table")
    assert not any(part in summary for part in ("k3y", "database-", "line-of-key"))


def test_long_line_of_output_keeps_its_cause() -> None:
    """PowerDNS prints its whole connection string before the reason for a failure."""
    summary = summarize_output(f"Unable to connect: {'option=value ' * 100}: timeout expired", ())

    assert "Unable to connect" in summary
    assert summary.endswith("timeout expired")
    assert len(summary) < 400
