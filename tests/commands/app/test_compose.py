"""`govcloud app add --from compose.yaml`, through the command line."""

import hashlib
import io
import json
import re
import shutil
from pathlib import Path

import pytest
import yaml

import cli
from commands.registration import run_cli
from tests.lab.containers.build_images import DELIVERIES
from tests.topology.application_town import TOWN, write_files
from tests.topology.editing.compose.deliveries import APP, write_delivery
from tests.topology.image_archives import build_image_files, pack_files
from topology.derived.protection import list_protection
from topology.editing.yaml_text import set_value
from topology.load import load_cloud
from topology.validate import validate

SERVICES = {
    "db": {"image": "postgres", "environment": {"POSTGRES_PASSWORD": "made-up-2027"}},
    "web": APP
    | {
        "environment": {"DATABASE_URL": "postgres://postgres:made-up-2027@db/app", "SMTP_PASSWORD": "made-up-mail"},
        "ports": ["80:8080"],
        "volumes": ["data:/data", "./app.conf:/etc/app.conf:ro"],
    },
}


def add(topology: Path, source: Path, *options: str, template: str = "small") -> int:
    fixed = ("health", "shop", "--template", template, "--tier", "standard", "--from", str(source))
    return run_cli(cli.app, ["app", "add", str(topology), *fixed, *options])


def read_files(folder: Path) -> dict[Path, bytes]:
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def town(tmp_path: Path) -> Path:
    write_files(tmp_path, {"cloud/town.yaml": TOWN})
    return tmp_path / "cloud" / "town.yaml"


@pytest.fixture
def delivery(tmp_path: Path) -> Path:
    return write_delivery(tmp_path / "delivery", SERVICES, {"app.conf": "a = 1\n"})


def test_import_writes_a_valid_entry_without_the_vendors_passwords(town: Path, delivery: Path, capsys) -> None:
    """The archive may be anywhere, under any name."""
    archive = delivery.with_name("images.tar").rename(delivery.parents[1] / "shop (1).tar")

    assert add(town, delivery, "--volume", "data=folder", "--image", str(archive), "--json") == 0

    output, spec = capsys.readouterr().out, load_cloud(town).departments["health"].applications["shop"]
    image = spec.program.containers["web"].image
    assert {"from": "services.db", "to": "needs.db (database, db:5432)"} in json.loads(output)["compose"]["mapped"]
    assert (spec.needs["db"].database, spec.needs["data"].store) == ("records", "files")
    assert hashlib.sha256((town.parent / image.file).read_bytes()).hexdigest() == image.sha256
    assert (town.parent / "apps/shop/opt/compose/app.conf").read_text() == "a = 1\n"
    assert [one.id for one in validate([town]).findings if one.severity == "error" or one.id.startswith("T82")] == []
    assert "made-up" not in output + str(read_files(town.parent))


def test_terminal_is_asked_until_it_gives_a_choice(town: Path, delivery: Path, capsys, monkeypatch) -> None:
    typed = io.StringIO("yes\nscratch\n")
    monkeypatch.setattr(typed, "isatty", lambda: True)
    monkeypatch.setattr("sys.stdin", typed)

    assert add(town, delivery) == 0

    output = capsys.readouterr()
    assert output.err.count("[folder/scratch]") == 2
    assert re.search(r"volumes: data +scratch:data", output.out)
    assert f"govcloud app secret {town} health-shop smtp_password" in output.out


@pytest.mark.parametrize(
    ("services", "code", "line"),
    [(SERVICES, "compose-refused", 14), ({"web": APP, "migrate": APP | {"command": "up"}}, "topology-invalid", 4)],
)
def test_refusal_has_a_line_and_changes_nothing(town: Path, delivery: Path, capsys, services, code, line) -> None:
    """The second is a rule of the topology: a migration needs a database."""
    assert add(town, write_delivery(delivery.parent, services), "--json") == 3

    document = json.loads(capsys.readouterr().out)
    assert document["error"]["code"] == code
    assert [(one["file"], one["line"]) for one in document["findings"]] == [(str(delivery), line)]
    assert read_files(town.parent) == {Path("town.yaml"): TOWN.encode()}


def test_compose_option_without_a_compose_file_is_wrong_usage(town: Path, capsys) -> None:
    assert add(town, Path("redmine"), "--volume", "data=folder") == 2
    assert "--volume: this option applies only to a compose file" in capsys.readouterr().err


def test_folder_with_containers_gets_its_archive_copied(town: Path, delivery: Path) -> None:
    """As for an artifact, the checksum may be omitted."""
    write_files(delivery.parent, {"application.yaml": "program: {containers: {web: {image: {file: images.tar}}}}"})

    assert add(town, delivery.parent) == 0

    image = load_cloud(town).departments["health"].applications["shop"].program.containers["web"].image
    assert hashlib.sha256((town.parent / image.file).read_bytes()).hexdigest() == image.sha256


@pytest.mark.parametrize(
    ("name", "engine", "volume"), [("redmine", "postgresql", "files"), ("mediawiki", "mysql", "images")]
)
def test_delivery_of_the_lab_needs_only_its_probe(name: str, engine: str, volume: str, tmp_path: Path) -> None:
    """The archive has the real image's configuration, but none of its layers."""
    delivery, town = Path(shutil.copytree(DELIVERIES / name, tmp_path / name)), tmp_path / "town" / "town.yaml"
    image, probe = (yaml.safe_load((delivery / f"{part}.yaml").read_text()) for part in ("image", "probe"))
    (delivery / "env").rename(delivery / ".env")
    (delivery / "image.tar").write_bytes(pack_files(build_image_files({image["tag"]: image["config"]})))
    assert run_cli(cli.app, ["init", str(town.parent), "--database", engine]) == 0

    assert (
        add(town, delivery / "compose.yaml", "--volume", f"{volume}=folder", "--dr-count", "1", template="small-app")
        == 0
    )
    town.write_text(set_value(town.read_text(), ("departments", "health", "applications", "shop", "probe"), probe))

    assert "vendor-" not in town.read_text()
    assert [one.id for one in validate([town]).findings if one.severity != "note"] == []
    assert {one.application.key: one.state for one in list_protection(load_cloud(town))}["shop"] == "protected"
