"""Each mistake in an application's entry yields exactly its own error, and its correct counterpart yields none."""

import re
from pathlib import Path
from typing import Any

import pytest

from tests.topology.application_town import read_findings, summarize

SUM = "0" * 64
SECOND_DNS = {"kind": "dns", "department": "cloud", "placement": {"east": 1}}
DEMO = {"kind": "app", "department": "cloud", "placement": {"east": 1}}
CACHES = {"kind": "redis", "department": "cloud", "placement": {"east": 1, "west": 1, "far": 1}}
HOOK = {"command": ["/bin/true"]}
WORKER = {"template": "small", "tier": "standard", "program": {"units": ["worker.service"]}}


def artifacts(*targets: str, **source: str) -> dict[str, Any]:
    listed = [{"sha256": SUM, "to": target, **source} for target in targets]
    return {"notes.program.artifacts": listed}


NEEDS: list[tuple[dict[str, Any], str]] = [
    ({"notes.needs.x": {}}, "T381 notes.needs.x"),
    ({"notes.needs.db.bucket": "files"}, "T381 notes.needs.db"),
    ({"notes.needs.app": {"secret": "given"}}, "T381 notes.needs.app"),
    ({"notes.needs.my-key": {"secret": "given"}}, "T109 notes.needs.my-key"),
    ({"notes.needs.token.connections": 5}, "T382 notes.needs.token.connections"),
    ({"notes.needs.token": {"secret": "given", "length": 20}}, "T382 notes.needs.token.length"),
    ({"notes.needs.db.collation": "zh_CN.UTF-8", "notes.needs.db.time_zone": "Asia/Shanghai"}, ""),
    ({"notes.needs.db.collation": "icu:zh-u-co-stroke"}, ""),
    ({"notes.needs.db.collation": "zh_CN.GBK"}, "T109 notes.needs.db.collation"),
    ({"notes.needs.db.time_zone": "Asia/Beijing"}, "T382 notes.needs.db.time_zone"),
    ({"notes.needs.token.collation": "C"}, "T382 notes.needs.token.collation"),
    ({"notes.needs.db.generated_keys": False}, "T376 notes.needs.db.generated_keys"),
    ({"notes.needs.db.sql_files": ["/opt/a/1.sql", "/opt/a/2.sql"]}, ""),
    ({"notes.needs.db.sql_files": ["/opt/1.sql"], "notes.needs.db.sql_files_applied": {"/opt/1.sql": True}}, ""),
    ({"notes.needs.db.sql_files_applied": {"/opt/1.sql": True}}, "T382 notes.needs.db.sql_files_applied"),
    ({"notes.needs.db.sql_files": ["/opt/a/1.sql", "/opt/b/1.sql"]}, "T382 notes.needs.db.sql_files"),
    ({"portal.needs.x": {"database": "records", "sql_files": ["/opt/1.sql"]}}, "T382 portal.needs.x.sql_files"),
    ({"notes.needs.token.size_gb": 5}, "T382 notes.needs.token.size_gb"),
    ({"notes.needs.token.name": "old_token"}, ""),
    ({"notes.needs.db.store": "files"}, "T382 notes.needs.db.store"),
    ({"notes.needs.uploads.store": None}, "T382 notes.needs.uploads"),
    ({"notes.needs.db.database": "record"}, "T219 notes.needs.db.database"),
    ({"notes.needs.db.database": "files"}, "T224 notes.needs.db.database"),
    ({"notes.needs.uploads.store": "records"}, "T224 notes.needs.uploads.store"),
    ({"notes.dns": "quorum"}, "T224 notes.dns"),
    ({"portal.needs.f": {"folder": "/srv/f", "store": "files"}}, "T383 portal.needs.f.folder"),
    *(
        ({"notes.needs.uploads.folder": path}, "T383 notes.needs.uploads.folder")
        for path in ("/var/lib", "/etc/notes", "/var/lib/govcloud/x", "/home/debian", "/run/notes")
    ),
    ({"notes.needs.f": {"folder": "/srv/uploads/f", "store": "files"}}, "T383 notes.needs.f.folder"),
    ({"notes.needs.f": {"folder": "/srv/uploads2", "store": "files"}}, ""),
    ({"notes.needs.uploads.folder": "/srv/../etc"}, "T109 notes.needs.uploads.folder"),
    *(
        ({"notes.needs.db.name": name}, "T384 notes.needs.db.name")
        for name in ("postgres", "pg_notes", "govcloud_probe", "all", "operator")
    ),
    ({"portal.needs.db.name": "health_notes_db"}, "T384 portal.needs.db.name"),
    ({"portal.needs.key": {"secret": "given", "name": "health_notes_db"}}, "T384 portal.needs.key.name"),
    ({"/services.health-notes-db": DEMO}, "T384 notes.needs.db"),
    ({"notes.data": "none"}, "T388 notes.data"),
    ({"portal.data": "needs", "portal.needs": {}}, "T388 portal.data"),
    ({"notes.data": "own-replication"}, ""),
    # The two managed hosts add 4 connections, and the portal has 20.
    ({"notes.needs.db.connections": 166}, ""),
    ({"notes.needs.db.connections": 167}, "T389 /services.records.connections"),
]
APPLICATIONS: list[tuple[dict[str, Any], str]] = [
    ({}, ""),
    ({"/services.own": {**DEMO, "kind": "application"}}, "T112 /services.own.kind"),
    ({"notes.template": "none"}, "T206 notes.template"),
    ({"/departments.health.sites": ["nowhere"]}, "T205 /departments.health.sites.0"),
    ({"/images.debian-12.min_disk_gb": 11, "/services": {}, "portal": None, "notes": WORKER}, "T321 /templates.small.flavor.disk_gb"),
    ({"notes.needs.p": {"application": "health-portal"}}, ""),
    ({"notes.needs.p": {"application": "portal"}}, "T223 notes.needs.p.application"),
    ({"notes.needs.p": {"application": "health-worker"}, "worker": WORKER}, "T225 notes.needs.p.application"),
    ({"notes.needs.p": {"application": "health-notes"}}, "T226 notes.needs.p.application"),
    (
        {"notes.needs.p": {"application": "health-portal"}, "portal.needs.n": {"application": "health-notes"}},
        "T226 portal.needs.n.application",
    ),
    ({"/services.entrance": None, "portal": WORKER}, "T227 notes"),
    ({"/services.other": SECOND_DNS, "portal.dns": "other"}, "T227 notes"),
    ({"/services.health-notes": {**DEMO, "kind": "repository"}}, "T228 notes"),
    ({"/services.health-plain": {**DEMO, "kind": "repository"}, "plain": {"template": "small", "tier": "standard"}}, ""),
    ({"notes-east": {"template": "small", "tier": "standard"}}, "T333 notes-east"),
    ({f"/departments.{'d' * 28}": {"quota": {"vcpus": 1, "ram_gb": 1, "disk_gb": 1}, "applications": {"a" * 28: WORKER}}},
     f"T332 /departments.{'d' * 28}.applications.{'a' * 28}"),
    ({"notes.domain": "a.example.org", "portal.domain": "a.example.org"}, "T385 portal.domain"),
    ({"notes.domain": "records.smalltown.internal"}, "T385 notes.domain"),
    ({"worker": {**WORKER, "tls": True}}, "T386 worker.tls"),
    ({"worker": {**WORKER, "domain": "a.example.org"}}, "T386 worker.domain"),
    ({"portal.run": "one"}, "T386 portal.run"),
    ({"notes.run": "one"}, ""),
    ({"notes.run": "one", "notes.needs.db": None}, "T386 notes.run"),
    ({"notes.program.hooks.migrate": HOOK, "notes.needs.db": None}, "T386 notes.program.hooks.migrate"),
    ({"notes.program.hooks.install": HOOK, "notes.needs.db": None}, ""),
    ({"notes.count": 0}, "T386 notes.count"),
    ({"portal.probe": None}, "T397 portal.port"),
    ({"notes.probe": None}, ""),
]  # fmt: skip
PROGRAMS: list[tuple[dict[str, Any], str]] = [
    *(({"notes.port": port}, "T387 notes.port") for port in (22, 443, 7080, 9100, 15433, 18080, 18443)),
    ({"notes.port": 16379}, ""),
    ({"notes.port": 16379, "notes.needs.c": {"cache": "caches"}, "/services.caches": CACHES}, "T387 notes.port"),
    (artifacts("/opt/notes", "/opt/notes/lib/extra.jar", file="apps/x.jar"), ""),
    (artifacts("/opt/notes"), "T390 notes.program.artifacts.0"),
    (artifacts("/opt/notes", file="x", url="https://example.org/x"), "T390 notes.program.artifacts.0"),
    (artifacts("/opt/notes", url="https://me:pass@example.org/x"), "T390 notes.program.artifacts.0.url"),
    (artifacts("/opt/notes", file="../x"), "T109 notes.program.artifacts.0.file"),
    (artifacts("/opt/notes", "/opt/notes", file="x"), "T390 notes.program.artifacts.1.to"),
    *(
        (artifacts(target, file="x"), "T390 notes.program.artifacts.0.to")
        for target in ("/etc/ssh/x", "/usr/lib", "/opt/govcloud", "/srv/uploads/x")
    ),
    *(({"notes.program.user": user}, "T391 notes.program.user") for user in ("root", "debian", "haproxy", "sudo")),
    ({"notes.program.user": "provider", "/duties.operate.provider": {}}, "T391 notes.program.user"),
    ({"notes.program.user": "www-data"}, ""),
    ({"notes.program.units": ["govcloud-application.service"]}, "T391 notes.program.units.0"),
    ({"notes.program.units": ["a.service", "a.service"]}, "T391 notes.program.units.1"),
    ({"notes.program.units": ["notes"]}, "T109 notes.program.units.0"),
    ({"notes.program.units": []}, "T470 notes.program"),
    ({"notes.program.hooks.install": {**HOOK, "timeout": "0s"}}, "T122 notes.program.hooks.install.timeout"),
]
PROBES: list[tuple[dict[str, Any], str]] = [
    ({"notes.probe.cleanup": [{}]}, "T392 notes.probe.cleanup.0"),
    ({"notes.probe.read.0.sql": "SELECT 1"}, "T392 notes.probe.read.0"),
    ({"notes.probe.write.0.json_body": False}, "T392 notes.probe.write.0"),
    ({"notes.probe.cleanup": [{"sql": "SELECT 1", "body": "x"}]}, "T392 notes.probe.cleanup.0.body"),
    ({"notes.probe.write.0.body_format": "png"}, ""),
    ({"notes.probe.read.0.body_format": "png"}, "T392 notes.probe.read.0.body_format"),
    ({"notes.probe.write.0.counts": "file"}, "T392 notes.probe.write.0.counts"),
    ({"notes.probe.write.0.keep.id": "items[0].id"}, "T392 notes.probe.write.0.keep.id"),
    ({"notes.probe.write.0.keep.id": "header:Location:first"}, "T392 notes.probe.write.0.keep.id"),
    ({"notes.probe.write.0.keep.id": "header:Location:last"}, ""),
    ({"notes.probe.read.0.get": "/notes/{number}"}, "T393 notes.probe.read.0.get"),
    ({"notes.probe.write.0.post": "/notes/{id}"}, "T393 notes.probe.write.0.post"),
    ({"notes.probe.cleanup": [{"post": "/x", "json_body": {"a": ["{db}"]}}]}, "T393 notes.probe.cleanup.0.json_body.a.0"),
    ({"portal.probe.headers.X-Key": "{token}"}, "T393 portal.probe.headers.X-Key"),
    ({"notes.probe.headers.X-Key": "{token} {id} {Literal} {a b}"}, ""),
    ({"notes.probe.write.0.keep.mark": "id"}, "T393 notes.probe.write.0.keep.mark"),
    ({"notes.probe.read": None}, "T394 notes.probe.write"),
    ({"notes.probe.write.0.body": "constant"}, "T394 notes.probe.write"),
    ({"notes.probe.read.0.contains": "ok"}, "T394 notes.probe.read.0"),
    ({"notes.probe.read": [{"get": "/a", "contains": "{mark}"}, {"get": "/b", "counts": "file"}]}, "T394 notes.probe.read.1"),
    ({"portal.probe.read": [{"get": "/a", "contains": "{mark}"}]}, "T394 portal.probe.read"),
    ({"notes.probe": {}}, "T394 notes.probe"),
    ({"worker": {**WORKER, "probe": {"ready": "/x"}}}, "T395 worker.probe.ready"),
    ({"notes.port": None, "notes.probe.ready": None, "notes.probe.read.0": {"sql": "SELECT 1", "contains": "{mark}"}},
     "T395 notes.probe.write.0.post"),
    ({"notes.needs.db": None, "notes.probe.cleanup": [{"sql": "SELECT 1"}]}, "T395 notes.probe.cleanup.0.sql"),
    ({"notes.program": None, "notes.needs.uploads": None, "notes.probe.cleanup": [HOOK]}, "T395 notes.probe.cleanup.0.command"),
    ({"notes.probe.cleanup": [HOOK]}, ""),
    ({"notes.probe.login": [{"cache": "a"}]}, "T395 notes.probe.login.0.cache"),
    ({"notes.program": None, "notes.needs.uploads": None, "notes.probe.login": [{"cache": "a"}]}, "T395 notes.probe.login.0.cache"),
    ({"notes.probe.read.0.get": "/{id:path}"}, ""),
    ({"notes.probe.read.0.get": "/{other:path}"}, "T393 notes.probe.read.0.get"),
    ({"notes.probe.read.0.get": "/{id:raw}"}, "T393 notes.probe.read.0.get"),
    ({"notes.probe.headers.X-Key": "{id:path}"}, "T393 notes.probe.headers.X-Key"),
]  # fmt: skip


@pytest.mark.parametrize(("changes", "expected"), [*NEEDS, *APPLICATIONS, *PROGRAMS, *PROBES])
def test_changed_application_yields_exactly_its_error(tmp_path: Path, changes: dict[str, Any], expected: str) -> None:
    """There is no follow-up error, and each error has a message and a fix in both languages."""
    findings = read_findings(tmp_path, changes)

    assert summarize(findings) == ([expected] if expected else [])
    for finding in findings:
        assert all((*finding.message, *finding.fix))
        assert re.search("[\u4e00-\u9fff]", finding.message.zh)


@pytest.mark.parametrize(
    ("changes", "suggestion"),
    [
        ({"notes.needs.db": {"databse": "records"}}, "database?"),
        ({"notes.probe.write.0.json": {}}, "json_body?"),
        ({"notes.needs.token.secret": "generate"}, "generated?"),
        ({"notes.needs.p": {"application": "portal"}}, "health-portal?"),
        ({"notes.probe.read.0.get": "/{tokne}"}, "token?"),
        ({"notes.program.units": ["notes"]}, "portal.service"),
        ({"notes.program.hooks.install": {"command": "make install"}}, "[/usr/bin/tool"),
    ],
)
def test_mistake_in_application_gets_a_suggestion(tmp_path: Path, changes: dict[str, Any], suggestion: str) -> None:
    """The fix names the intended word or shows the format, instead of a regular expression."""
    (finding,) = read_findings(tmp_path, changes)

    assert suggestion in finding.fix.en
