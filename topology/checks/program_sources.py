"""Checks of managed applications that read files or run systemd-analyze: program files and job schedules."""

import re
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from itertools import islice
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.checks.application_programs import find_covering_folder
from topology.checks.application_rules import list_described_applications
from topology.checks.containers import find_unknown_volume_files
from topology.derived.applications import DeclaredApplication
from topology.derived.calendars import MAX_EXPRESSIONS, CalendarSchedule, evaluate_schedules
from topology.derived.need_values import list_template_values
from topology.derived.program_files import ProgramFile, read_program_files
from topology.diagnostics.findings import Finding, Place, Severity
from topology.diagnostics.rules import MAX_FINDINGS, ValidationRule
from topology.language.positions import Places
from topology.language.source import MAX_FILES, PROGRAMS_FOLDER, SUFFIXES, printable_path, read_head
from topology.model import Cloud

SCHEDULES_UNCHECKED = ValidationRule(
    "T129",
    Text(
        "Job schedules are checked only where systemd-analyze is available.",
        "仅在有 systemd-analyze 的机器上检查定时任务的时间。",
    ),
    Severity.NOTE,
)
MISPLACED_FILE = ValidationRule(
    "T229",
    Text(
        "In a topology folder, the YAML files of programs are below `apps/`, and the topology's own files are not.",
        "在拓扑文件夹中，程序的 YAML 文件须位于 `apps/` 之下，拓扑自身的文件则不得位于其中。",
    ),
)
JOB_SCHEDULE = ValidationRule(
    "T396",
    Text(
        "A job's schedule is a systemd calendar expression that fires at least once in the future.",
        "定时任务的时间须为 systemd 日历表达式，且将来还会触发。",
    ),
)
PROGRAM_FILES = ValidationRule(
    "T398",
    Text(
        "A program's folder exists, is small, and holds only regular files outside the platform's paths.",
        "程序文件夹须存在且不超过上限，其中只有普通文件，且不占用平台的路径。",
    ),
)
PROGRAM_TEMPLATE = ValidationRule(
    "T399",
    Text(
        "A template is valid Jinja, reads no other file, and uses only its own application's values.",
        "模板须为合法的 Jinja，不读取其他文件，且只使用本应用的值。",
    ),
)
PROGRAM_SOURCE_RULES = (SCHEDULES_UNCHECKED, MISPLACED_FILE, JOB_SCHEDULE, PROGRAM_FILES, PROGRAM_TEMPLATE)
_TOPOLOGY_SECTION = re.compile(rb"^(departments|services|templates)\s*:", re.MULTILINE)


def check_program_sources(cloud: Cloud, folder: Path, places: Places) -> list[Finding]:
    """Return the findings about the files and job schedules of all programs. `folder` holds the topology."""
    managed = [one for one in list_described_applications(cloud) if one.is_managed]
    return [*islice(_check_folders(managed, folder, places), MAX_FINDINGS), *check_job_schedules(managed, places)]


def _check_folders(applications: Sequence[DeclaredApplication], folder: Path, places: Places) -> Iterator[Finding]:
    checked: set[object] = set()
    for application in applications:
        program, path = application.spec.program, (*application.path, "program", "files")
        if not (program and program.files):
            continue
        # Thousands of departments may run the same program, and the result depends only on these inputs.
        volumes = tuple(source for one in program.containers.values() for source in one.volumes.values())
        inputs = (program.files, volumes, *((one.key, one.kind, one.spec.folder) for one in application.list_needs()))
        if inputs in checked:
            continue
        checked.add(inputs)
        try:
            files = read_program_files(folder, program)
        except InputInvalid as error:
            message = Text(f"{error.where}: {error.what.en}", f"{error.where}：{error.what.zh}")
            yield PROGRAM_FILES.make_finding(places.value(path), path, message, error.fix)
        else:
            yield from check_program_files(application, files, folder / program.files)
            for volume, message, fix in find_unknown_volume_files(application, files):
                yield PROGRAM_FILES.make_finding(places.value(volume), volume, message, fix)


def check_program_files(
    application: DeclaredApplication, files: Sequence[ProgramFile], root: Path
) -> Iterator[Finding]:
    """Yield the errors in a managed application's program files and templates, which were read from `root`."""
    from topology.checks.program_templates import find_template_problems  # noqa: PLC0415 - most commands need no Jinja

    path, values = (*application.path, "program", "files"), list_template_values(application)
    for file in files:
        source = printable_path(root / file.source_name)
        if folder := find_covering_folder(application, file.path):
            message = Text(f"the replicated folder {folder} would hide this file", f"共享文件夹 {folder} 会遮盖该文件")
            fix = Text("move the file, or write it in the `migrate` hook", "请移走该文件，或在 `migrate` 钩子中写入")
            yield PROGRAM_FILES.make_finding(Place(source, 1, 1), path, message, fix)
        for line, message, fix in find_template_problems(file.content, values) if file.is_template else ():
            yield PROGRAM_TEMPLATE.make_finding(Place(source, line, 1), path, message, fix)


def check_job_schedules(applications: Sequence[DeclaredApplication], places: Places) -> Iterator[Finding]:
    """Yield a finding for each job that systemd would refuse or never run."""
    jobs = {
        (*application.path, "program", "jobs", name, "schedule"): job.schedule
        for application in applications
        if application.spec.program
        for name, job in application.spec.program.jobs.items()
    }
    expressions = list(dict.fromkeys(jobs.values()))
    evaluated: dict[str, CalendarSchedule] = {}
    for start in range(0, len(expressions), MAX_EXPRESSIONS):
        evaluated |= evaluate_schedules(expressions[start : start + MAX_EXPRESSIONS], datetime.now(UTC)) or {}
    if unchecked := [path for path, expression in jobs.items() if expression not in evaluated]:
        message = Text(
            f"the schedules of {len(unchecked)} job(s) were not checked, because systemd-analyze is not available",
            f"本机没有 systemd-analyze，{len(unchecked)} 个定时任务的时间未经检查",
        )
        fix = Text("validate the topology on a machine with systemd", "请在有 systemd 的机器上校验")
        yield SCHEDULES_UNCHECKED.make_finding(places.value(unchecked[0]), unchecked[0], message, fix)
    fix = Text('write, for example, "03:00", "Mon 07:30" or "*:0/15"', '例如 "03:00"、"Mon 07:30" 或 "*:0/15"')
    for path, expression in jobs.items():
        if (schedule := evaluated.get(expression)) and not schedule.times:
            never = Text(f"the schedule {expression} will never fire again", f"{expression} 将来不会触发")
            invalid = Text(
                f"{expression} is not a systemd calendar expression", f"{expression} 不是 systemd 日历表达式"
            )
            yield JOB_SCHEDULE.make_finding(places.value(path), path, never if schedule.valid else invalid, fix)


def find_misplaced_files(cloud: Cloud, folder: Path, sources: Sequence[Path], places: Places) -> Iterator[Finding]:
    """Yield an error for each program folder that is loaded as topology, and each topology file ignored in `apps/`."""
    roots = {
        folder / one.spec.program.files: (*one.path, "program", "files")
        for one in list_described_applications(cloud)
        if one.spec.program and one.spec.program.files
    }
    for root in dict.fromkeys(parent for source in sources for parent in source.parents if parent in roots):
        message = Text(
            "the YAML files in this folder are read as part of the topology", "该文件夹中的 YAML 文件被当作拓扑读取"
        )
        fix = Text(f"move the folder below {PROGRAMS_FOLDER}/", f"请将该文件夹移到 {PROGRAMS_FOLDER}/ 之下")
        yield MISPLACED_FILE.make_finding(places.value(roots[root]), roots[root], message, fix)
    programs = folder / PROGRAMS_FOLDER
    # Deeper files are left alone: they belong to programs, also to those that the topology no longer uses.
    for file in sorted(islice((*programs.glob("[!.]*"), *programs.glob("[!.]*/[!.]*")), MAX_FILES)):
        if file.suffix.lower() in SUFFIXES and file.parent not in roots and _TOPOLOGY_SECTION.search(read_head(file)):
            message = Text(
                f"this looks like a topology file, but files below {PROGRAMS_FOLDER}/ are not read as topology",
                f"该文件像是拓扑文件，但 {PROGRAMS_FOLDER}/ 之下的文件不会作为拓扑读取",
            )
            fix = Text("move the file to another folder", "请将其移到其他文件夹")
            yield MISPLACED_FILE.make_finding(Place(printable_path(file), 1, 1), (), message, fix)
