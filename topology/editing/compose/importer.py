"""`govcloud app add --from compose.yaml`: reads a vendor's compose file as a ready-made application."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from govcloud.errors import TopologyInvalid, WrongUsage
from govcloud.text import Text
from topology.diagnostics.findings import Finding, Place, Severity
from topology.diagnostics.rules import Path as KeyPath
from topology.editing.application_folder import ApplicationFolder, parse_description
from topology.editing.compose.document import MERGE_FIRST, read_document
from topology.editing.compose.draft import Draft
from topology.editing.compose.images import DeliveredImages
from topology.editing.compose.report import Answers, ComposeRefused, ImportReport, Origin, Question
from topology.editing.compose.services import CONTAINER, read_services
from topology.editing.yaml_text import render_flow
from topology.language.positions import Places
from topology.language.source import printable_path
from topology.language.suggestions import suggest_value

Ask = Callable[[Question], str | None]
"""Puts a question to the operator, and returns one of its choices or None."""


@dataclass(frozen=True)
class ComposeOptions:
    """The options of `app add` that apply to a compose file. Without `ask`, an open question is a refusal."""

    archives: Sequence[Path] = ()
    answers: Answers = field(default_factory=dict)
    ask: Ask | None = None


@dataclass(frozen=True)
class _DraftPlaces(Places):
    """Locates the keys of a drafted entry in the vendor's files."""

    origins: Mapping[KeyPath, Place] = field(default_factory=dict)

    def value(self, path: KeyPath) -> Place:
        parents = (tuple(path[:length]) for length in range(len(path), 0, -1))
        return next((self.origins[parent] for parent in parents if parent in self.origins), Place(self.file))

    def key(self, path: KeyPath) -> Place:
        return self.value(path)


def is_compose_file(source: Path) -> bool:
    return source.suffix.lower() in {".yaml", ".yml"} and source.name != "application.yaml" and not source.is_dir()


def import_compose(file: Path, options: ComposeOptions, architecture: str) -> tuple[ApplicationFolder, ImportReport]:
    """Return the application that a compose file describes, and what became of the file's parts. It writes nothing.

    Raises:
        ComposeRefused: a part of the file cannot be imported, or a question has no answer.
        WrongUsage: an option names a volume or service that the file does not have.
    """
    images, answers = DeliveredImages(file.parent, options.archives, architecture), dict(options.answers)
    while True:
        report = ImportReport(answers)
        try:
            application = _draft_application(file, images, report)
        except RecursionError:
            application, origin = None, Origin(report, (), Place(printable_path(file)))
            origin.refuse(Text("this file is nested too deeply", "此文件嵌套过深"), MERGE_FIRST)
        if application and not report.open_questions:
            _refuse_unused_answers(report)
            return application, report
        # The operator is asked nothing while the file would be refused anyway.
        question = next(iter(report.open_questions)) if application and options.ask else None
        if not (question and options.ask and (answer := options.ask(question)) in question.choices):
            raise ComposeRefused(_list_refusals(report))
        answers[question.option, question.subject] = str(answer)


def _draft_application(file: Path, images: DeliveredImages, report: ImportReport) -> ApplicationFolder | None:
    top = read_document(file, report)
    top.refuse_other_keys(("version", "name", "services", "networks", "volumes"))
    for volume in top.get("volumes").read_mapping().values():
        volume.refuse_other_keys(("name", "driver", "labels", "external"))
    for override in sorted(file.parent.glob(f"{file.stem}.override.y*ml")):
        top.warn(Text(f"{override.name} was not read", f"未读取 {override.name}"), MERGE_FIRST)
    services = read_services(top, file.parent)
    if not any(service.role == CONTAINER for service in services):
        if top or not report.list_findings(Severity.ERROR):
            what = Text("there is no service that keeps running as a container", "没有可作为容器持续运行的服务")
            fix = Text(
                "check the file, or use --service NAME=container", "请检查该文件，或使用 --service 名称=container"
            )
            top.get("services").refuse(what, fix)
        return None
    draft = Draft(services, images)
    entry = draft.build_entry(top)
    places = _DraftPlaces(top.place.file, entry, origins=draft.places)
    try:
        spec = parse_description(entry, places)
    except TopologyInvalid as error:
        refused = {one.place for one in report.list_findings(Severity.ERROR)}
        report.findings |= {(one.place, one.message): one for one in error.findings if one.place not in refused}
        return None
    if report.list_findings(Severity.ERROR):
        return None
    text = "".join(f"{line}\n" for line in _render_lines(entry))
    files = tuple(file for _, file in sorted(draft.volumes.files.items()))
    archives = {name: path for path, name in draft.archives.items()}
    return ApplicationFolder(file.parent, text, places, spec, files, archives)


def _render_lines(section: Mapping[str, Any], parent: str = "") -> Iterator[str]:
    """Yield YAML in which each need, hook, variable and volume has one line."""
    for key, value in section.items():
        if isinstance(value, dict) and parent not in {"needs", "hooks"}:
            yield f"{render_flow(key)}:"
            yield from (f"  {line}" for line in _render_lines(value, "" if parent == "containers" else key))
        else:
            yield f"{render_flow(key)}: {render_flow(value)}"


def _list_refusals(report: ImportReport) -> list[Finding]:
    for (option, subject, text, choices), origin in report.open_questions.items():
        options = [f"{option} {subject}{'=' if subject else ''}{choice}" for choice in choices]
        origin.refuse(text, Text(f"answer with {' or '.join(options)}", f"请用 {' 或 '.join(options)} 回答"))
    return report.list_findings(Severity.ERROR)


def _refuse_unused_answers(report: ImportReport) -> None:
    for option, subject in sorted(report.answers.keys() - report.asked):
        what = Text(f"the compose file has no {subject!r} to decide about", f"compose 文件中没有需要决定的 {subject!r}")
        fix = suggest_value(subject, sorted(name for other, name in report.asked if other == option))
        raise WrongUsage(what, code="application-request-invalid", where=option, fix=fix)
