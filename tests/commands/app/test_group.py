"""Tests of the commands under `govcloud app`, through the command line."""

import codecs
import errno
import io
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import cli
from commands.registration import run_cli
from govcloud.files import write_atomically
from tests.examples.spring_boot import prepare_example
from tests.topology.application_town import PLATFORM, TOWN, write_files, write_town
from tests.topology.town import ROOT
from topology.derived.program_files import read_program_files
from topology.editing import add_application as editing
from topology.editing.init import write_template
from topology.load import load_cloud, read
from topology.validate import validate

Run = Callable[..., dict[str, Any]]
SMALL = ("--template", "small", "--tier", "standard")
DESCRIPTION = """\
# A header.
needs:
  db: {database: any}  # why it needs one
  uploads: {folder: /srv/wiki, store: any}
program:
  files: files
  units: [wiki.service]
  artifacts: [{file: dist/wiki.jar, sha256: "%s", to: /opt/wiki.jar}]
""" % ("0" * 64)


@pytest.fixture
def run(capsys: pytest.CaptureFixture[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Run]:
    """Return a function that runs `govcloud app ... --json` and returns its document."""
    memory = tempfile.mkdtemp(dir="/dev/shm", prefix="govcloud-test-")
    monkeypatch.setenv("XDG_RUNTIME_DIR", memory)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "for tests")

    def run_command(*arguments: object) -> dict[str, Any]:
        code = run_cli(cli.app, ["app", *map(str, arguments), "--json"])
        document = json.loads(capsys.readouterr().out)
        assert document["exit_code"] == code
        return document

    yield run_command
    shutil.rmtree(memory)


@pytest.fixture
def town(tmp_path: Path) -> Path:
    write_files(tmp_path, {"cloud/town.yaml": TOWN})
    return tmp_path / "cloud" / "town.yaml"


@pytest.fixture
def wiki(tmp_path: Path) -> Path:
    files = {
        "files/etc/wiki/wiki.yml.j2": "url: {{ db.url }}\n",
        "files/opt/run": "#!/bin/sh\n",
        "dist/wiki.jar": "jar",
    }
    write_files(tmp_path / "wiki", {"application.yaml": DESCRIPTION, **files})
    return tmp_path / "wiki"


def snapshot(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.parametrize(
    ("mark", "encoding"), [(b"", "utf-8"), (codecs.BOM_UTF8, "utf-8"), (codecs.BOM_UTF16_LE, "utf-16-le")]
)
def test_add_keeps_the_rest_of_the_file(run: Run, town: Path, mark: bytes, encoding: str) -> None:
    """The file only gains a line, and keeps its encoding, line breaks and permissions."""
    before = mark + f"# 小城\n{TOWN}".replace("\n", "\r\n").encode(encoding)
    town.write_bytes(before)
    town.chmod(0o664)

    added = run("add", town, "health", "cases", *SMALL, "--database", "records")

    assert town.read_bytes().startswith(before)
    assert town.read_bytes()[len(before) :].decode(encoding).count("\r\n") == 1
    assert town.stat().st_mode & 0o777 == 0o664
    assert load_cloud(town).departments["health"].applications["cases"].needs["db"].database == "records"
    assert [(use["before"], use["after"]) for use in added["usage"] if use["scope"] == "connections"] == [(44, 64)]


def test_add_from_folder_adapts_and_copies_it(run: Run, tmp_path: Path, wiki: Path) -> None:
    """In a topology folder, only the department's file changes. A second department gets a folder of its own."""
    folder = tmp_path / "cloud"
    schools = "departments:\n  schools:\n    quota: {vcpus: 8, ram_gb: 8, disk_gb: 9}\n"
    write_files(folder, {"cloud.yaml": PLATFORM, "departments/schools.yaml": schools})

    added = run("add", folder, "schools", "wiki", *SMALL, "--from", wiki)
    assert (folder / "cloud.yaml").read_text() == PLATFORM
    run("add", folder, "cloud", "wiki", *SMALL, "--from", wiki)

    first, second = (load_cloud(folder).departments[name].applications["wiki"] for name in ("schools", "cloud"))
    assert Path(added["written"][0]) == folder / "departments/schools.yaml"
    assert "# why it needs one" in (folder / "departments/schools.yaml").read_text()
    assert (first.needs["db"].database, first.needs["uploads"].store) == ("records", "files")
    assert (first.program.files, second.program.files) == ("apps/wiki", "apps/cloud-wiki")
    assert [(one.path, one.is_executable) for one in read_program_files(folder, first.program)] == [
        ("/etc/wiki/wiki.yml", False),
        ("/opt/run", True),
    ]
    assert (folder / first.program.artifacts[0].file).read_text() == "jar"
    assert read(folder, with_programs=True).findings == ()


@pytest.mark.parametrize(
    ("changes", "scope"),
    [
        ({"/departments.health.quota.vcpus": 2}, "quota"),
        ({"/sites.east.capacity.vcpus": 6}, "capacity"),
        ({"/services.records.connections": 67}, "connections"),
    ],
)
def test_add_that_does_not_fit_changes_nothing(
    run: Run, town: Path, wiki: Path, changes: dict[str, int], scope: str
) -> None:
    """The limit that is one too small is named; with one more, the application fits."""
    before = snapshot(write_town(town.parent, changes).parent)

    refused = run("add", town, "health", "wiki", *SMALL, "--from", wiki)

    assert (refused["exit_code"], refused["written"], snapshot(town.parent)) == (1, [], before)
    assert {use["scope"] for use in refused["usage"] if not use["fits"]} == {scope}
    write_town(town.parent, {path: limit + 1 for path, limit in changes.items()})
    assert run("add", town, "health", "wiki", *SMALL, "--from", wiki)["fits"]


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        (("helth", "cases", *SMALL), "application-request-invalid"),
        (("health", "a: b", *SMALL), "application-request-invalid"),
        (("health", "cases", *SMALL, "--size-gb", "5"), "application-request-invalid"),
        (("health", "cases", *SMALL, "--database", "records", "--size-gb", "files=5"), "application-request-invalid"),
        (("health", "cases", *SMALL, "--database", "records", "--size-gb", "0"), "application-request-invalid"),
        (("health", "cases", *SMALL, "--allow-drills", "site,hosts"), "application-request-invalid"),
        (("health", "cases", "--template", "large", "--tier", "standard"), "application-request-invalid"),
        (("health", "notes", *SMALL), "application-already-exists"),
        (("health", "cases", *SMALL, "--database", "files"), "application-service-unknown"),
        (("health", "cases", *SMALL, "--from", "nowhere"), "application-folder-invalid"),
        (("health", "notes-east", *SMALL), "topology-invalid"),
    ],
)
def test_add_with_bad_arguments_changes_nothing(run: Run, town: Path, arguments: tuple[str, ...], code: str) -> None:
    """Each mistake has its error code."""
    assert run("add", town, *arguments)["error"]["code"] == code
    assert snapshot(town.parent) == {town: TOWN.encode()}


@pytest.mark.parametrize(
    ("name", "content", "rule", "line"),
    [
        ("application.yaml", DESCRIPTION + "prot: 80\n", "T101", 9),
        ("application.yaml", DESCRIPTION + "port: 7080\n", "T387", 9),
        ("files/etc/wiki/wiki.yml.j2", "\n{{ token }}", "T399", 2),
    ],
)
def test_add_reports_errors_in_the_source_folder(
    run: Run, town: Path, wiki: Path, name: str, content: str, rule: str, line: int
) -> None:
    """The finding points at the file that the user must edit, and nothing is copied."""
    write_files(wiki, {name: content})

    (finding,) = run("add", town, "health", "wiki", *SMALL, "--from", wiki)["findings"]

    assert (finding["id"], finding["file"], finding["line"]) == (rule, str(wiki / name), line)
    assert snapshot(town.parent) == {town: TOWN.encode()}


def test_add_with_several_databases_needs_a_choice(run: Run, town: Path, wiki: Path) -> None:
    """It does not guess which cluster holds the data."""
    write_town(
        town.parent, {"/services.second": {"kind": "postgresql", "department": "cloud", "placement": {"east": 1}}}
    )
    arguments = ("add", town, "health", "wiki", *SMALL, "--from", wiki)

    assert run(*arguments)["error"]["code"] == "application-service-ambiguous"
    assert run(*arguments, "--database", "second")["ok"]
    assert load_cloud(town).departments["health"].applications["wiki"].needs["db"].database == "second"


def test_add_refuses_an_edit_that_changes_other_entries(run: Run, town: Path, wiki: Path) -> None:
    """The description's anchor would replace the topology's anchor of the same name for the entries below it."""
    before = f"{TOWN}  schools: {{quota: {{vcpus: 1, ram_gb: 1, disk_gb: 1}}, title: *t}}\n"
    before = before.replace("cloud: smalltown\n", "cloud: smalltown\ntitle: &t {en: Town}\n")
    write_files(town.parent, {town.name: before})
    write_files(wiki, {"application.yaml": DESCRIPTION + "title: &t {en: Wiki}\n"})

    assert run("add", town, "health", "wiki", *SMALL, "--from", wiki)["error"]["code"] == "topology-edit-unsafe"
    assert snapshot(town.parent) == {town: before.encode()}


def test_add_on_a_full_disk_leaves_no_files(run: Run, town: Path, wiki: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The copies are removed if the topology cannot be written."""

    def write_all_but_topology(path: Path, content: bytes, mode: int) -> None:
        if path.name == town.name:
            raise OSError(errno.ENOSPC, "No space left on device")
        write_atomically(path, content, mode)

    monkeypatch.setattr(editing, "write_atomically", write_all_but_topology)

    assert run("add", town, "health", "wiki", *SMALL, "--from", wiki)["error"]["code"] == "local-disk-full"
    assert snapshot(town.parent) == {town: TOWN.encode()}


def test_concurrent_additions_are_all_kept(town: Path) -> None:
    """No addition overwrites the entry of another."""
    requests = [editing.NewApplication("health", f"a{number}", "small", "standard") for number in range(4)]

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda request: editing.add_application(town, request), requests))

    assert len(load_cloud(town).departments["health"].applications) == 6


def add_needed_services(path: Path, example: Path) -> None:
    """Give the starter topology MySQL and Redis, and room for their backups, if an example needs them."""
    if "database: mysql" in example.read_text(encoding="utf-8"):
        common = "tier: critical, department: data-bureau, placement: {east: 1, west: 1, remote: 1}"
        common += ", drills: {allow: [service, host, partition, site]}"
        mysql = f"kind: mysql, {common}, sync: city, volume_gb: 20, flavor: {{vcpus: 2, ram_gb: 4, disk_gb: 10}}"
        services = f"\nservices:\n  content: {{{mysql}}}\n  caches: {{kind: redis, {common}}}\n"
        text = path.read_text(encoding="utf-8").replace("volume_gb: 200", "volume_gb: 300")
        path.write_text(text.replace("\nservices:\n", services), encoding="utf-8")


@pytest.mark.parametrize("example", sorted(ROOT.glob("examples/*/application.yaml")), ids=lambda path: path.parent.name)
def test_shipped_example_is_protected_in_a_new_topology(run: Run, tmp_path: Path, example: Path) -> None:
    """The first steps of docs/how-to/applications.md work."""
    path = write_template(tmp_path / "mycity")[0]
    add_needed_services(path, example)

    source = prepare_example(example.parent.name, tmp_path)
    run("add", path, "health", "tickets", "--template", "small-app", "--tier", "standard", "--from", source)

    listed = {one["name"]: (one["managed"], one["protection"]) for one in run("list", path)["applications"]}
    assert (listed["health-tickets"], listed["health-booking"]) == ((True, "protected"), (False, "unprotected"))
    # The starter has no webhook, and only the application's owner can opt it in to drills.
    assert [one.id for one in validate([path]).findings] == ["T591", "T647"]


def test_entries_in_the_manual_are_valid(run: Run, tmp_path: Path) -> None:
    """The entries and files that docs/how-to/applications.md shows validate in a new topology, and are protected."""
    path, page = (
        write_template(tmp_path / "mycity")[0],
        (ROOT / "docs/how-to/applications.md").read_text(encoding="utf-8"),
    )
    entries = re.findall(r"```yaml\ndepartments:\n  health:\n    applications:\n(.*?)```", page, re.DOTALL)
    write_files(path.parent, dict(re.findall(r"`(apps/\S+)`:\n\n```\w+\n(.*?)```", page, re.DOTALL)))
    write_files(
        path.parent, {path.name: path.read_text().replace("      booking:", "".join(entries) + "      booking:")}
    )

    assert {one.id for one in validate([path]).findings} <= {"T591", "T647"}  # no webhook, no consent to drills
    protected = [one["name"] for one in run("list", path)["applications"] if one["protection"] == "protected"]
    assert protected == ["data-bureau-domains", "health-notes", "health-registry"]


def test_secret_is_stored_and_shown_by_credentials(run: Run, town: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A value from stdin loses its line break, a rotation changes only its own need, and no other output has them."""
    write_town(town.parent, {"portal.needs.sms": {"secret": "given"}})
    assert run("credentials", town, "health-portal")["error"]["code"] == "application-not-deployed"
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO("口令 value\r\n".encode())))

    stored = run("secret", town, "health-portal", "sms", "--from-file", "-")
    before = run("credentials", town, "health-portal")["values"]
    run("secret", town, "health-portal", "db", "--rotate")
    after = run("credentials", town, "health-portal")["values"]
    exported = run("credentials", town, "health-portal", "--output", town.parent / "access")

    assert before["sms"] == after["sms"] == "口令 value"
    assert before["db"]["password"] != after["db"]["password"]
    assert after["db"]["password"] in (town.parent / "access/values.env").read_text()
    assert "value" not in json.dumps(stored)
    assert after["db"]["password"] not in json.dumps(exported)


def test_generated_secret_is_replaced_only_when_confirmed(run: Run, town: Path) -> None:
    """It may be an encryption key."""
    run("secret", town, "health-notes", "db", "--rotate")
    before = run("credentials", town, "health-notes")["values"]["token"]

    assert run("secret", town, "health-notes", "token", "--rotate")["exit_code"] == 4
    assert run("credentials", town, "health-notes")["values"]["token"] == before
    assert run("secret", town, "health-notes", "token", "--rotate", "--yes")["ok"]
    assert run("credentials", town, "health-notes")["values"]["token"] != before


def test_secret_and_certificate_refuse_bad_input(run: Run, town: Path) -> None:
    """Nothing is stored without exactly one source of a usable value."""
    write_town(town.parent, {"notes.domain": "notes.example.org"})
    write_files(town.parent, {"binary": b"\xff\xfe", "text": "not PEM"})
    secret, binary, text = ("secret", town, "health-notes", "db"), town.parent / "binary", town.parent / "text"

    assert run(*secret)["exit_code"] == run(*secret, "--rotate", "--from-file", text)["exit_code"] == 2
    assert run(*secret, "--from-file", binary)["error"]["code"] == "secret-input-invalid"
    assert run("certificate", town, "health-notes", "--certificate", text, "--key", text)["exit_code"] == 3
    assert run("credentials", town, "health-notes")["error"]["code"] == "application-not-deployed"


def test_deploy_refuses_a_broken_template_before_it_starts(
    run: Run, town: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """No site is contacted."""
    write_town(town.parent, {"notes.program.files": "apps/notes"})
    write_files(town.parent, {"apps/notes/etc/notes.j2": "{{ unknown }}"})
    monkeypatch.setattr("operations.deploy.deploy", lambda *_: pytest.fail("the deployment started"))

    assert run_cli(cli.app, ["deploy", str(town), "--json"]) == 3
    assert [finding["id"] for finding in json.loads(capsys.readouterr().out)["findings"]] == ["T399"]


@pytest.mark.parametrize("is_ready_made", [True, False])
def test_options_set_dr_count_sizes_and_consent(run: Run, town: Path, wiki: Path, *, is_ready_made: bool) -> None:
    """The size of one need overrides that of all, whatever their order."""
    needs = ("--from", wiki) if is_ready_made else ("--database", "records", "--store", "files")
    options = ("--dr-count", 1, "--size-gb", "db=2", "--size-gb", 3, "--allow-drills", "site, host")

    run("add", town, "health", "wiki", *SMALL, *needs, *options)

    added = load_cloud(town).departments["health"].applications["wiki"]
    assert [need.size_gb for need in added.needs.values()] == [2, 3]
    assert (added.dr_count, added.drills.allow) == (1, ("host", "site"))


@pytest.mark.slow
@pytest.mark.parametrize("example", sorted(path.parent.name for path in ROOT.glob("examples/*/application.yaml")))
def test_added_example_passes_the_gate(run: Run, tmp_path: Path, example: str, capsys) -> None:
    """The starter topology schedules a drill, so the application's consent is needed."""
    assert run_cli(cli.app, ["init", str(tmp_path / "mycity")]) == 0
    add_needed_services(path := tmp_path / "mycity/mycity.yaml", ROOT / "examples" / example / "application.yaml")
    for words in (("init", "-q"), ("add", "."), ("-c", "user.name=a", "-c", "user.email=a@b", "commit", "-qm", "a")):
        subprocess.run(["git", "-C", path.parent, *words], check=True, timeout=60)
    capsys.readouterr()
    options = ("--template", "small-app", "--tier", "standard", "--dr-count", 1, "--allow-drills", "all")

    assert run("add", path, "health", "tickets", "--from", prepare_example(example, tmp_path), *options)["fits"]

    assert run_cli(cli.app, ["validate", str(path), "--strict", "--base", "HEAD"]) == 0, capsys.readouterr()


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_add_as_root_keeps_the_owner_of_the_files(run: Run, town: Path, wiki: Path) -> None:
    """The files that it creates belong to the same account."""
    for path in (town.parent, town):
        os.chown(path, 1234, 4321)

    run("add", town, "health", "wiki", *SMALL, "--from", wiki)

    assert {(path.stat().st_uid, path.stat().st_gid) for path in town.parent.rglob("*")} == {(1234, 4321)}


def test_files_saved_on_windows_are_added_as_unix_text(run: Run, town: Path, wiki: Path) -> None:
    """A table for download keeps its BOM and line ends, and so does a binary file without a suffix."""
    kept = {"opt/申请表（空白）.csv": b"\xef\xbb\xbfa,b\r\n", "opt/key": b"\xff\x81\r\n\x02"}
    saved = {
        "opt/run": b"\xef\xbb\xbf#!/bin/sh\r\necho\r\n",
        "etc/wiki/wiki.yml.j2": "url: {{ db.url }}\r\n".encode("utf-16"),
        "opt/.DS_Store": b"\0",
    }
    for name, content in (kept | saved).items():
        (wiki / "files" / name).write_bytes(content)

    run("add", town, "health", "wiki", *SMALL, "--from", wiki)

    program = load_cloud(town).departments["health"].applications["wiki"].program
    found = {one.source_name: (one.content, one.is_executable) for one in read_program_files(town.parent, program)}
    assert found == {name: (content, False) for name, content in kept.items()} | {
        "opt/run": (b"#!/bin/sh\necho\n", True),
        "etc/wiki/wiki.yml.j2": (b"url: {{ db.url }}\n", False),
    }


@pytest.mark.parametrize(
    ("suite", "package"), [("trixie", "python3-python-multipart"), ("bookworm", "python3-multipart")]
)
def test_an_example_gets_the_package_names_of_its_release(run: Run, tmp_path: Path, suite: str, package: str) -> None:
    """Debian 13's python3-multipart is another library, with which every upload would fail."""
    path = write_template(tmp_path / "mycity")[0]
    path.write_text(path.read_text(encoding="utf-8").replace("release: trixie", f"release: {suite}"), encoding="utf-8")

    assert run(
        "add", path, "health", "permits", "--template", "small-app", "--tier", "standard", "--from", "certificates"
    )["ok"]

    packages = load_cloud(path).departments["health"].applications["permits"].program.packages
    assert [name for name in packages if "multipart" in name] == [package]
