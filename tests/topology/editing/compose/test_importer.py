"""Services, volumes, ports and images of a compose file become an entry, a question or a refusal."""

import codecs
from pathlib import Path

import pytest

from govcloud.errors import WrongUsage
from tests.topology.editing.compose.deliveries import (
    APP,
    IMAGES,
    import_entry,
    import_file,
    list_refusals,
    write_delivery,
)
from tests.topology.image_archives import build_image_files, pack_files
from topology.editing.compose.report import ComposeRefused

SHORT = """\
x-base: &base {image: vendor/app, restart: always, user: nobody}
x-more: &more {user: other, working_dir: /app}
services:
  web:
    <<: [*base, *more]
    command: serve --title "a b"
    environment: [MODE=yes, SIZE=010, "TITLE=${TITLE}"]
    ports: ["127.0.0.1:80:8000/tcp"]
    volumes: ["data:/data:z", "./app.conf:/etc/app.conf:ro"]
    tmpfs: /tmp
    depends_on: [Side.Car]
    stop_grace_period: 1m2.5s
    healthcheck: {test: "curl -f http://localhost:8000/up || exit 1"}
  Side.Car:
    <<: *base
    user: "7"
    command: ""
    container_name: side
"""
LONG = """\
services:
  web:
    image: docker.io/vendor/app:latest
    user: nobody
    working_dir: /app
    command: [serve, --title, a b]
    environment: {MODE: yes, SIZE: 010, TITLE: }
    ports: [{target: 8000, published: "80", protocol: tcp}]
    volumes:
      - {type: tmpfs, target: /tmp}
      - {type: volume, source: data, target: /data/}
      - {type: bind, source: app.conf, target: /etc/app.conf, read_only: true}
    depends_on: {Side.Car: {condition: service_healthy}}
    stop_grace_period: 63s
    healthcheck: {test: [CMD, wget, "http://127.0.0.1:8000/up"]}
  Side.Car: {image: vendor/app, user: 7, command: [], networks: {default: {aliases: [side]}}}
"""
FILES = {".env": 'TITLE="窗口\n服务"\n', "app.conf": "a = 1\n"}
SAVED_AS = {
    "plain": str.encode,
    "windows": lambda text: codecs.BOM_UTF8 + text.replace("\n", "\r\n").encode(),
    "utf-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
}


@pytest.mark.parametrize("saved", SAVED_AS)
@pytest.mark.parametrize("text", [SHORT, LONG], ids=["short", "long"])
def test_each_syntax_and_encoding_gives_the_same_entry(text: str, saved: str, tmp_path: Path) -> None:
    files = {name: SAVED_AS[saved](content) for name, content in (FILES | {"compose.yaml": text}).items()}
    file = write_delivery(tmp_path, "", files)

    entry = import_entry(file, "--volume data=folder")

    assert [one.pop("image")["file"] for one in entry["program"]["containers"].values()] == ["images.tar"] * 2
    assert entry["program"].pop("containers") == {
        "web": {
            "command": ["serve", "--title", "a b"],
            "user": "nobody",
            "working_dir": "/app",
            "after": ["side-car"],
            "stop_timeout": "63s",
            "environment": {"MODE": "yes", "SIZE": "010", "TITLE": "窗口\n服务"},
            "volumes": {"/tmp": "scratch", "/data": "data", "/etc/app.conf": "/opt/compose/app.conf"},
        },
        "side-car": {"entrypoint": ["/start"], "user": "7", "aliases": ["Side.Car", "side"]},
    }
    needs = {"data": {"folder": "/srv/volumes/data", "store": "object-store"}}
    assert entry == {"port": 8000, "needs": needs, "program": {"files": "files"}, "probe": {"ready": "/up"}}
    copied = import_file(file, "--volume data=folder")[0].files
    assert [(one.path, one.content) for one in copied] == [("/opt/compose/app.conf", b"a = 1\n")]


REFUSED = """\
include: [other.yaml]
services:
  web:
    image: vendor/app
    privileged: true
    user: not a user
    ports: ["80:8000", "53:53/udp"]
    depends_on: [nothing]
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
      - data:/data
      - ./absent.conf:/etc/app.conf
      - ./outside.conf:/etc/other.conf
  other: {image: vendor/app, expose: [8000]}
  built: {build: .}
  pulled: {image: nginx}
  migrate: {image: vendor/app}
  seeder: {image: vendor/app, command: "'open"}
  db:
    image: mariadb
    volumes: [./sql:/docker-entrypoint-initdb.d]
  twice: {image: vendor/app, image: vendor/app}
volumes:
  data: {driver_opts: {type: nfs}}
"""


def test_all_problems_are_refused_at_once_by_key_and_line(tmp_path: Path) -> None:
    """The open questions are among them."""
    file = write_delivery(tmp_path / "delivery", REFUSED, {"../own.conf": "a = 1"})
    file.with_name("outside.conf").symlink_to("../own.conf")

    found = [one.removeprefix("compose.yaml:").partition(": ")[0] for one in list_refusals(file)]

    assert found == [
        "1 include", "5 services.web.privileged", "6 program.containers.web.user", "7 services.web.ports.1",
        "8 services.web.depends_on.0", "10 services.web.volumes.0", "11 services.web.volumes.1",
        "12 services.web.volumes.2", "13 services.web.volumes.3", "14 services.other.expose.0",
        "15 services.built.image", "16 services.pulled.image", "18 services.seeder", "18 services.seeder.command",
        "19 services.db", "21 services.db.volumes.0", "22 services.twice.image", "24 volumes.data.driver_opts",
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("", "no service"),
        ("- a", "must be a mapping"),
        ("services:\n  a: {PASSWORD: made-up\n", "not valid YAML"),
        ("services: {a: {image: vendor/app, ports: !reset []}}", "tag is not supported"),
        ("services: &a {<<: *a}", "no service"),
        ("services: " + "[" * 2000 + "]" * 2000, "nested too deeply"),
        ("services: {a: {image: vendor/app, environment: {A: [1]}}}", "must be a single value"),
    ],
    ids=range(7),
)
def test_file_that_is_not_a_compose_file_gets_its_cause(text: str, cause: str, tmp_path: Path) -> None:
    refusals = str(list_refusals(write_delivery(tmp_path, text)))

    assert cause in refusals
    assert "made-up" not in refusals


@pytest.mark.parametrize(
    ("files", "cause"),
    [
        ({"images.tar": pack_files(build_image_files(IMAGES))[:5000]}, "images.tar is truncated"),
        ({"images.tar": pack_files(build_image_files(IMAGES, "docker", "arm64"))}, "is for linux/arm64"),
        ({"images/copy.tar": pack_files(build_image_files(IMAGES, "oci"))}, "several archives"),
    ],
    ids=range(3),
)
def test_unusable_archive_is_refused_with_its_cause(files: dict, cause: str, tmp_path: Path) -> None:
    (refusal,) = list_refusals(write_delivery(tmp_path, {"app": APP}, files))

    assert refusal.startswith("compose.yaml:3 services.app.image: ")
    assert cause in refusal


def test_each_open_decision_is_asked_once(tmp_path: Path) -> None:
    """The image declares a volume. An answer that was given as an option is not asked for."""
    shared = APP | {"volumes": ["data:/data", "static:/static"]}
    services = {"web": shared | {"ports": [8000, 8443]}, "cron": shared, "db": {"image": "mariadb"}}
    file = write_delivery(tmp_path, services, images={"vendor/app:latest": {"Volumes": {"/cache": {}, "/data": {}}}})
    answers = {"db": "mysql", "/cache": "scratch", "static": "scratch", "--port": "8443", "--run": "one"}

    spec = import_file(file, "--volume data=folder", ask=lambda one: answers.pop(one.subject or one.option))[0].spec

    assert (answers, spec.port, spec.tls, spec.run, spec.needs["db"].database) == ({}, 8443, True, "one", "mysql")
    volumes = {"/cache": "scratch", "/data": "data", "/static": "scratch:static"}
    assert [one.volumes for one in spec.program.containers.values()] == [volumes] * 2


def test_volume_has_no_default_answer(tmp_path: Path) -> None:
    """Giving up at the question, a wrong answer and an answer for another volume all change nothing."""
    file = write_delivery(tmp_path, {"app": APP | {"volumes": ["data:/data"]}})

    with pytest.raises(ComposeRefused):
        import_file(file, ask=lambda _: None)
    assert list_refusals(file, "--volume data=keep")[0].endswith("--volume data=folder or --volume data=scratch")
    with pytest.raises(WrongUsage, match="no 'date'"):
        import_file(file, "--volume data=folder", "--volume date=scratch")


@pytest.mark.parametrize("service", [APP | {"environment": {"DB": "sqlite:////data/a.db"}}, {"image": "mongo"}])
def test_files_of_a_database_cannot_become_a_folder(service: dict, tmp_path: Path) -> None:
    file = write_delivery(
        tmp_path, {"app": service | {"volumes": ["data:/data"]}}, images=IMAGES | {"mongo:latest": {}}
    )

    assert "cannot be on a replicated folder" in list_refusals(file, "--volume data=folder")[0]
    assert "needs" not in import_entry(file, "--volume data=scratch")


def test_roles_follow_the_file_unless_an_option_overrides_them(tmp_path: Path) -> None:
    """The awaited service runs once, whatever its name. A service that is always restarted does not."""
    services = {
        "web": APP | {"depends_on": {"first": {"condition": "service_completed_successfully"}}},
        "first": APP | {"command": "upgrade"},
        "migration-api": APP | {"restart": "always"},
        "debug": {"image": "absent", "profiles": ["tools"]},
        "watchdog": {"image": "absent", "privileged": True},
        "own-db": {"image": "absent", "build": "."},
    }

    entry = import_entry(write_delivery(tmp_path, services), "--service watchdog=skip", "--service own-db=postgresql")

    started = {name: one.get("start", True) for name, one in entry["program"]["containers"].items()}
    assert started == {"web": True, "first": False, "migration-api": True}
    assert entry["program"]["hooks"] == {"migrate": {"container": "first", "command": ["upgrade"]}}
    assert entry["needs"] == {"own_db": {"database": "postgresql", "address": "own-db:5432"}}
