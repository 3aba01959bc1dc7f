"""`govcloud app add`: adds an application to a topology, if the result is valid and within quota and capacity."""

import fcntl
import os
import re
import shutil
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import date
from functools import reduce
from json import detect_encoding
from pathlib import Path
from typing import Any

from govcloud.errors import GateRefused, InputInvalid, TopologyInvalid, WrongUsage
from govcloud.files import copy_owner, write_atomically
from govcloud.text import Text
from topology.addressing.ledger import load_address_plan
from topology.checks.application_needs import CONNECTIONS_EXCEEDED
from topology.checks.program_sources import check_job_schedules, check_program_files
from topology.derived.applications import DeclaredApplication
from topology.derived.protection import Protection, assess_protection
from topology.derived.service_kind import ANY_DATABASE
from topology.diagnostics.findings import Finding, Severity
from topology.diagnostics.rules import Path as KeyPath
from topology.diagnostics.rules import format_path
from topology.editing.application_folder import (
    OPTION_BY_KIND,
    ApplicationFolder,
    adapt_description,
    choose_files_path,
    choose_service,
    copy_application_files,
    list_renamed_packages,
    list_service_references,
    read_application_folder,
)
from topology.editing.compose.importer import ComposeOptions, import_compose, is_compose_file
from topology.editing.compose.report import ImportReport
from topology.editing.fit import ResourceUse, list_resource_use
from topology.editing.yaml_text import insert_entry, render_flow
from topology.language.source import TopologyFile, read_sources
from topology.language.suggestions import suggest_value
from topology.load import Reading, cloud_of, parse_sources
from topology.model import Cloud
from topology.model.rehearsals import DRILL_KINDS
from topology.model.values import NAME_PATTERN
from topology.review.acceptance import apply_acceptances
from topology.review.run import review_topology

CAPACITY_RULE_IDS = frozenset({CONNECTIONS_EXCEEDED.id, "T541", "T542", "T546", "T547"})
"""The IDs of the rules that report exceeded limits: database connections, quota, site capacity and IP addresses."""


@dataclass(frozen=True)
class NewApplication:
    """The arguments of `govcloud app add`. `source` is the folder of a ready-made application, or a compose file.

    Each of `sizes` is `GB` for all databases, buckets and folders, or `NEED=GB` for one. `drills` are the kinds of
    drill that the application allows, or `all`.
    """

    department: str
    name: str
    template: str | None
    tier: str
    database: str | None = None
    store: str | None = None
    dns: str | None = None
    source: Path | None = None
    dr_count: int | None = None
    sizes: Sequence[str] = ()
    drills: Sequence[str] = ()
    clients: Sequence[str] = ()
    compose: ComposeOptions = field(default_factory=ComposeOptions)


@dataclass(frozen=True)
class AdditionResult:
    """The result of `govcloud app add`: the new application, its resource usage and the findings that it causes.

    `written` lists the changed paths; it is empty if the application exceeds a quota or capacity.
    `imported` says what became of a compose file.
    """

    application: DeclaredApplication
    protection: Protection
    usage: tuple[ResourceUse, ...]
    findings: tuple[Finding, ...]
    written: tuple[Path, ...] = ()
    imported: ImportReport | None = None

    @property
    def fits(self) -> bool:
        return not any(finding.id in CAPACITY_RULE_IDS for finding in self.findings)


def add_application(path: Path, request: NewApplication) -> AdditionResult:
    """Add an application to the topology at `path`, but only if the result is valid and within quota and capacity.

    Raises:
        TopologyInvalid: the topology has errors, or would have with the application.
        InputInvalid, WrongUsage: the request or the application's folder is invalid.
    """
    folder = path if path.is_dir() else path.parent
    with hold_folder_lock(folder):
        sources = read_sources(path)
        before = parse_sources(path, sources)
        cloud = cloud_of(before)
        request = replace(request, department=cloud.current_names.translate_department(request.department))
        _check_request(cloud, request)
        source, imported = _read_source(cloud, request)
        has_program = source and source.spec.program
        files_path = choose_files_path(folder, request.department, request.name) if has_program else ""
        entry, lines = _build_entry(cloud, request, source, files_path)
        edited = _edit_source(sources, before, request, entry, lines)
        after = parse_sources(path, [edited if one.path == edited.path else one for one in sources])
        _require_only_entry_added(before, after, request, entry, edited)
        result = replace(_assess_addition(path, before, after, request, source), imported=imported)
        if not result.fits:
            return result
        return replace(result, written=_write_files(folder, edited, source, files_path))


@contextmanager
def hold_folder_lock(folder: Path) -> Iterator[None]:
    """Lock the topology's folder, so that two commands that edit it do not overwrite each other."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def _check_request(cloud: Cloud, request: NewApplication) -> None:
    if (request.template is None) != bool(request.clients):
        what = Text("give exactly one of --template and --clients", "须指定且只指定 --template 与 --clients 之一")
        fix = Text("use --clients only if the application runs elsewhere", "仅当应用在别处运行时使用 --clients")
        raise WrongUsage(what, code="application-request-invalid", fix=fix)
    departments = {cloud.current_names.translate_department(name): name for name in cloud.departments}
    for noun, name, known in (
        (Text("department", "部门"), request.department, departments),
        (Text("template", "模板"), request.template, cloud.templates),
        (Text("tier", "等级"), request.tier, cloud.tiers),
    ):
        if name is not None and name not in known:
            what = Text(f"there is no {noun.en} {name!r}", f"没有名为 {name!r} 的{noun.zh}")
            raise WrongUsage(what, code="application-request-invalid", where=cloud.name, fix=suggest_value(name, known))
    if not re.fullmatch(NAME_PATTERN, request.name):
        what = Text(f"{request.name!r} is not a valid name", f"{request.name!r} 不是合法的名称")
        fix = Text("use a-z, 0-9 and -, at most 31 characters", "名称只含 a-z、0-9 和 -，最长 31 个字符")
        raise WrongUsage(what, code="application-request-invalid", fix=fix)
    department = departments[request.department]
    permanent_keys = cloud.departments[department].applications
    if any(request.name in {key, cloud.current_names.translate_key(department, key)} for key in permanent_keys):
        what = Text("the application already exists; nothing was changed", "该应用已存在；未做任何更改")
        fix = Text("choose another name, or edit its entry in the topology", "请另取名称，或直接编辑拓扑中的条目")
        key = cloud.current_names.translate_key(department, request.name)
        where = f"departments.{request.department}.applications.{key}"
        raise InputInvalid(what, code="application-already-exists", where=where, fix=fix)


def _read_source(cloud: Cloud, request: NewApplication) -> tuple[ApplicationFolder | None, ImportReport | None]:
    if request.source and is_compose_file(request.source):
        return import_compose(request.source, request.compose, cloud.architecture)
    if request.compose.archives or request.compose.answers:
        option = next((option for option, _ in request.compose.answers), "--image")
        what = Text("this option applies only to a compose file", "该选项仅适用于 compose 文件")
        fix = Text("remove it, or use --from compose.yaml", "请去掉该选项，或使用 --from compose.yaml")
        raise WrongUsage(what, code="application-request-invalid", where=option, fix=fix)
    return read_application_folder(request.source) if request.source else None, None


def _build_entry(
    cloud: Cloud, request: NewApplication, source: ApplicationFolder | None, files_path: str
) -> tuple[dict[str, Any], list[str]]:
    """Return a new application's topology entry as data and as YAML lines; no lines if it is written on one line."""
    entry: dict[str, Any] = {"clients": list(request.clients)} if request.clients else {"template": request.template}
    entry["tier"] = request.tier
    chosen = {ANY_DATABASE: request.database, "object-store": request.store}
    if request.dns:
        entry["dns"] = choose_service(cloud, "dns", request.dns)
    if source is None:
        needs = {
            key: {option: choose_service(cloud, kind, chosen[kind])}
            for key, option, kind in (("db", "database", ANY_DATABASE), ("files", "bucket", "object-store"))
            if chosen[kind]
        }
        entry |= {"needs": needs} if needs else {}
        for (*parents, key), value in _list_settings(request, list(needs)).items():
            reduce(lambda section, name: section.setdefault(name, {}), parents, entry)[key] = value
        return entry, []
    used = {kind for _, kind, _ in list_service_references(source.spec)}
    for kind, service in chosen.items():
        if service and kind not in used:
            what = Text(f"the application needs no service of kind {kind}", f"该应用不需要 {kind} 类型的服务")
            fix = Text("remove this command-line option", "请去掉该选项")
            raise WrongUsage(what, code="application-request-invalid", where=OPTION_BY_KIND[kind], fix=fix)
    stored = [key for key, need in source.spec.needs.items() if need.service]
    settings: dict[KeyPath, object] = dict(_list_settings(request, stored).items())
    if (template := cloud.templates.get(request.template or "")) and (image := cloud.images.get(template.image)):
        settings |= list_renamed_packages(source, image.release)
    described, lines = adapt_description(source, cloud, chosen, files_path, settings)
    head = [f"{key}: {render_flow(value)}" for key, value in entry.items()]
    return {**entry, **described}, [*head, *lines] if lines else []


def _list_settings(request: NewApplication, stored: Sequence[str]) -> dict[tuple[str, ...], object]:
    """Return the values that the options set in the entry, by key path. `stored` are the needs that hold data."""
    settings: dict[tuple[str, ...], object] = {} if request.dr_count is None else {("dr_count",): request.dr_count}
    for size in sorted(request.sizes, key=lambda size: "=" in size):
        need, _, number = size.rpartition("=")
        if not (re.fullmatch(r"[1-9][0-9]{0,6}", number) and (need in stored if need else stored)):
            needs = ", ".join(stored) or "-"
            what = Text(f"{size!r} is not a size for this application", f"{size!r} 不是该应用可用的容量上限")
            fix = Text(f"write GB or NEED=GB; needs: {needs}", f"请写 GB 或 需求=GB；可选需求：{needs}")
            raise WrongUsage(what, code="application-request-invalid", where="--size-gb", fix=fix)
        settings |= {("needs", key, "size_gb"): int(number) for key in ([need] if need else stored)}
    if kinds := [kind.strip() for listed in request.drills for kind in listed.split(",")]:
        if unknown := [kind for kind in kinds if kind not in {*DRILL_KINDS, "all"}]:
            what = Text(f"there is no kind of drill {unknown[0]!r}", f"没有名为 {unknown[0]!r} 的演练类型")
            fix = suggest_value(unknown[0], [*DRILL_KINDS, "all"])
            raise WrongUsage(what, code="application-request-invalid", where="--allow-drills", fix=fix)
        settings["drills", "allow"] = [kind for kind in DRILL_KINDS if kind in kinds or "all" in kinds]
    return settings


def _edit_source(
    sources: Sequence[TopologyFile], before: Reading, request: NewApplication, entry: object, lines: Sequence[str]
) -> TopologyFile:
    """Return the topology file that defines the department, with the application added and the encoding preserved."""
    name = before.places.key(("departments", request.department)).file
    source = next(one for one in sources if one.name == name)
    encoding = detect_encoding(source.content)
    text = source.content.decode(encoding)
    text = insert_entry(text, ("departments", request.department, "applications", request.name), entry, lines)
    return replace(source, content=text.encode(encoding))


def _require_only_entry_added(
    before: Reading, after: Reading, request: NewApplication, entry: dict[str, Any], edited: TopologyFile
) -> None:
    """Raise GateRefused unless the edited YAML parses to exactly the old topology plus the new application."""
    old = before.places.data
    owner = old["departments"][request.department]
    owner = {**owner, "applications": {**owner.get("applications", {}), request.name: entry}}
    expected = {**old, "departments": {**old["departments"], request.department: owner}}
    if drop_empty_values(after.places.data) != drop_empty_values(expected):
        what = Text(
            "the entry cannot be inserted into this YAML without changing other entries; nothing was changed",
            "无法在不改动其他条目的前提下插入该条目；未做任何更改",
        )
        line = f"{request.name}: {render_flow(entry)}"
        fix = Text(
            f"add it by hand under the department's applications: {line}",
            f"请手工添加到该部门的 applications 下：{line}",
        )
        raise GateRefused(what, code="topology-edit-unsafe", where=edited.name, fix=fix)


def drop_empty_values(data: Any) -> Any:
    """Return YAML data without its empty keys, which the parser reads as either null or an empty section."""
    if isinstance(data, dict):
        return {key: drop_empty_values(value) for key, value in data.items() if value not in (None, {}, [])}
    return [drop_empty_values(item) for item in data] if isinstance(data, list) else data


def _assess_addition(
    path: Path, before: Reading, after: Reading, request: NewApplication, source: ApplicationFolder | None
) -> AdditionResult:
    """Return the findings and resource usage that a new application adds; raise TopologyInvalid if it has errors."""
    own = ("departments", request.department, "applications", request.name)
    findings = list(after.findings)
    if any(one.severity is Severity.ERROR and one.id not in CAPACITY_RULE_IDS for one in findings):
        raise TopologyInvalid([_locate_in_unchanged_files(one, own, before, source) for one in findings])
    cloud = after.cloud or Cloud.model_validate(after.places.data)
    department = cloud.current_names.reverse.translate_department(request.department)
    spec = cloud.departments[department].applications[request.name]
    application = DeclaredApplication(department, request.name, spec, cloud.current_names)
    load_address_plan(cloud, path)
    known = {(one.id, one.path, one.message) for one in _review(cloud_of(before), before, path)}
    findings += [one for one in _review(cloud, after, path) if (one.id, one.path, one.message) not in known]
    findings += map(after.places.use_current_names, check_job_schedules([application], after.places))
    usage = list_resource_use(cloud_of(before), cloud, application)
    errors = [one for one in findings if one.severity is Severity.ERROR and one.id not in CAPACITY_RULE_IDS]
    errors = [_locate_in_unchanged_files(one, own, before, source) for one in errors]
    if source and source.spec.program and source.spec.program.files:
        errors += check_program_files(application, source.files, source.path / source.spec.program.files)
    if errors:
        raise TopologyInvalid(errors)
    result = AdditionResult(application, assess_protection(cloud, application), usage, tuple(findings))
    if result.fits:
        return result
    return replace(result, findings=tuple(_locate_in_unchanged_files(one, own, before, source) for one in findings))


def _review(cloud: Cloud, reading: Reading, path: Path) -> tuple[Finding, ...]:
    reviewed = review_topology(cloud, path if path.is_dir() else path.parent, reading.places)
    unseen = frozenset(rule for skipped in reviewed.unseen for rule in skipped.rules)
    return apply_acceptances(reviewed.findings, cloud.accepted, reading.places, date.today(), unseen)[0]  # noqa: DTZ011 - the user's local date is intended


def _locate_in_unchanged_files(
    finding: Finding, own: tuple[str, ...], before: Reading, source: ApplicationFolder | None
) -> Finding:
    """Return a finding with its position in the files on disk, instead of in the edited text that was not saved."""
    path = tuple(int(part) if part.isdecimal() else part for part in finding.path.split("."))
    if source and f"{finding.path}.".startswith(f"{format_path(own)}."):
        return replace(finding, place=source.places.value(path[len(own) :]))
    return replace(finding, place=before.places.value(path))


def _write_files(
    folder: Path, edited: TopologyFile, source: ApplicationFolder | None, files_path: str
) -> tuple[Path, ...]:
    """Copy the application's files, and only then write the entry that refers to them. Return the changed paths."""
    created: list[Path] = []
    try:
        if source:
            copy_application_files(source, folder, files_path, created)
        target = edited.path.resolve()
        for path in (path for root in created for path in (root, *root.rglob("*"))):
            copy_owner(target, path)
        write_atomically(target, edited.content, stat.S_IMODE(target.stat().st_mode))
    except BaseException:
        if edited.path.read_bytes() != edited.content:
            for path in created:
                shutil.rmtree(path, ignore_errors=True)
        raise
    return (edited.path, *created)
