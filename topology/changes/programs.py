"""Finds the programs whose files stop using a value that the cloud supplies, such as a password or a folder's path."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from govcloud.text import Text
from topology.changes.change import CloudRevision, Harm, TopologyChange, pair_entries
from topology.changes.rules import DISCONNECTED_NEED
from topology.derived.applications import DeclaredApplication
from topology.derived.need_values import APPLICATION_VALUE
from topology.diagnostics.findings import Place
from topology.model.applications import Need
from topology.review.program_lines import ProgramLine, ProgramText

_EXPRESSION = re.compile(r"\{[{%](.{1,500}?)[}%]\}")
_REFERENCE = re.compile(r"""(?<![\w."'])([a-z]\w*)(?:\.(\w+)|\[["'](\w+)["']\])?""")
_URLS = ("url", "jdbc_url")


class SuppliedValue(NamedTuple):
    """A value that govcloud supplies to a program's configuration templates, such as a database password.

    A program uses the value if it refers to one of `fields`, or contains a constant that matches `literal`.
    """

    title: Text
    fields: tuple[str, ...]
    literal: str = ""


_ADDRESS, _PASSWORD = Text("address", "地址"), Text("password", "密码")
_DATABASE_VALUES = (
    SuppliedValue(_ADDRESS, ("host", *_URLS), r"(?i:host|url|//)\W{0,5}(?:127\.0\.0\.1|localhost)"),
    SuppliedValue(Text("database name", "数据库名"), ("name", *_URLS)),
    SuppliedValue(_PASSWORD, ("password", *_URLS)),
    SuppliedValue(Text("TLS mode", "TLS 模式"), ("sslmode", *_URLS), r"verify-(?:full|ca)"),
)
_BUCKET_VALUES = (
    SuppliedValue(_ADDRESS, ("endpoint",)),
    SuppliedValue(Text("bucket name", "存储桶名"), ("bucket",)),
    SuppliedValue(Text("secret key", "密钥"), ("secret_key",)),
)
_SECRET_VALUE = SuppliedValue(Text("value", "值"), ("",))


@dataclass(frozen=True)
class _ProgramUse:
    """The template variables that one revision of a program's configuration files refers to."""

    text: ProgramText

    @cached_property
    def whole(self) -> str:
        return "\n".join(line.text for line in self.text.statements)

    @cached_property
    def references(self) -> dict[tuple[str, str], list[ProgramLine]]:
        """The template lines that use each variable, keyed by (variable, field). The field may be empty."""
        found: dict[tuple[str, str], list[ProgramLine]] = {}
        for line in (one for one in self.text.statements if one.is_template):
            for name, attribute, item in _REFERENCE.findall(" ".join(_EXPRESSION.findall(line.text))):
                found.setdefault((name, attribute or item), []).append(line)
        return found

    def list_uses(self, key: str, fields: tuple[str, ...]) -> list[ProgramLine]:
        return [line for field in dict.fromkeys((*fields, "")) for line in self.references.get((key, field), ())]


def find_disconnected_needs(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each template variable, such as a password, that a program's files drop or now hard-code."""
    uses: dict[int, _ProgramUse] = {}

    def read_use(revision: CloudRevision, application: DeclaredApplication) -> _ProgramUse:
        program = application.spec.program
        text = revision.program_texts.get((program and program.files) or "")
        if program and program.containers:
            return _ProgramUse(ProgramText((*(text.lines if text else ()), *_list_container_lines(application))))
        return uses.setdefault(id(text), _ProgramUse(text or ProgramText()))

    for old, new in change.pair_applications():
        if not (old.is_managed and new.is_managed):
            continue
        was, now = read_use(change.base, old), read_use(change.head, new)
        if (was.whole, was.references.keys(), old.spec) == (now.whole, now.references.keys(), new.spec):
            continue
        for key, old_need, new_need in pair_entries(old.spec.needs, new.spec.needs):
            if old_need.folder and new_need.folder:
                yield from _find_lost_folder(new, key, old_need.folder, was, now)
            for value in _list_supplied_values(new_need):
                if _is_value_lost(key, value, was, now):
                    yield _describe_lost_value(new, key, value)
        yield from _find_lost_port(old, new, was, now)


def _list_container_lines(application: DeclaredApplication) -> Iterator[ProgramLine]:
    """Yield the containers' variables, and the folders that they mount, as if they were lines of templates."""
    for name, container in application.spec.program.containers.items() if application.spec.program else ():
        texts = [f"{key}={value}" for key, value in container.environment.items()]
        texts += ["{{ " + f"{source}.path" + " }}" for source in container.volumes.values() if container.start]
        yield from (ProgramLine(application.path, name, Place(name, 1, 1), text, is_template=True) for text in texts)


def _list_supplied_values(need: Need) -> tuple[SuppliedValue, ...]:
    if need.address:  # it replaces the address and the TLS settings
        values = _list_supplied_values(need.model_copy(update={"address": None}))
        return tuple(value for value in values if not {"host", "endpoint", "sslmode"}.intersection(value.fields))
    if need.database:
        return _DATABASE_VALUES
    if need.bucket:
        return _BUCKET_VALUES
    if need.application:
        return (SuppliedValue(_ADDRESS, ("url",)),)
    return (_SECRET_VALUE,) if need.secret else ()


def _is_value_lost(key: str, value: SuppliedValue, was: _ProgramUse, now: _ProgramUse) -> bool:
    def has_right_value(text: str) -> bool:
        return bool(value.literal and re.search(value.literal, text))

    earlier = was.list_uses(key, value.fields)
    if constants := [text for line in earlier for text in _list_constant_versions(line, now)]:
        return not all(map(has_right_value, constants))
    return bool(earlier) and not now.list_uses(key, value.fields) and not has_right_value(now.whole)


def _list_constant_versions(old: ProgramLine, now: _ProgramUse) -> list[str]:
    """Return the lines that now hard-code a setting that the line `old` took from a template variable."""
    start = old.text.partition("{{")[0].rstrip("\"' ")
    lines = (one.text for one in now.text.files.get(old.installed_as, ()) if one.section == old.section)
    versions = [text for text in lines if start.endswith(("=", ":")) and text.startswith(start)]
    return [] if any(re.search(r"[{$%(\[]", text.removeprefix(start)) for text in versions) else versions


def _describe_lost_value(application: DeclaredApplication, key: str, value: SuppliedValue) -> Harm:
    name, reference = application.current_name, "{{ " + f"{key}.{value.fields[0]}".rstrip(".") + " }}"
    message = Text(
        f"the files of {name} no longer take the {value.title.en} from needs.{key}",
        f"{name} 的程序文件不再从需求 {key} 获取{value.title.zh}",
    )
    advice = Text(f"write {reference} in a *.j2 file", f"请在 *.j2 文件中写 {reference}")
    return Harm(DISCONNECTED_NEED, (*application.path, "needs", key), message, advice)


def _mentions_path(text: str, path: str) -> bool:
    """Return whether a text contains the absolute path `path` or a path below it."""
    return bool(re.search(rf"(?<![\w.-]){re.escape(path.rstrip('/'))}(?![\w.-])", text))


def _find_lost_folder(
    application: DeclaredApplication, key: str, old_folder: str, was: _ProgramUse, now: _ProgramUse
) -> Iterator[Harm]:
    """Yield a warning if a program's configuration no longer refers to its replicated folder.

    A program that never referred to the folder is assumed to use it by default.
    """
    folder, program = application.spec.needs[key].folder or "", application.spec.program
    hooks = " ".join(word for _, hook in program.hooks if hook for word in hook.command) if program else ""
    is_named = now.list_uses(key, ("path",)) or _mentions_path(f"{now.whole}\n{hooks}", folder)
    was_named = was.list_uses(key, ("path",)) or _mentions_path(was.whole, old_folder)
    if not is_named and (was_named or folder != old_folder):
        name, reference = application.current_name, "{{ " + f"{key}.path" + " }}"
        message = Text(
            f"the configuration of {name} does not refer to its replicated folder {folder}, "
            "so new files would stay on one host",
            f"{name} 的配置未指向其共享文件夹 {folder}，新文件将只保存在一台主机上",
        )
        advice = Text(f"configure the program with {reference}", f"请在程序的配置中使用 {reference}")
        if program and program.containers:
            advice = Text(f"name {key} under a container's `volumes`", f"请在容器的 `volumes` 中使用 {key}")
        yield Harm(DISCONNECTED_NEED, (*application.path, "needs", key), message, advice)


def _find_lost_port(
    old: DeclaredApplication, new: DeclaredApplication, was: _ProgramUse, now: _ProgramUse
) -> Iterator[Harm]:
    def names_port(use: _ProgramUse, port: int | None) -> bool:
        return bool(use.list_uses(APPLICATION_VALUE, ("port",)) or re.search(rf"(?<![\w.]){port}\b", use.whole))

    if new.spec.program and new.spec.program.containers:
        return  # an image may have its port built in
    if new.spec.port and names_port(was, old.spec.port) and not names_port(now, new.spec.port):
        message = Text(
            f"the files of {new.current_name} no longer name port {new.spec.port}, to which its clients are sent",
            f"{new.current_name} 的程序文件不再使用端口 {new.spec.port}，而客户端请求会转发到该端口",
        )
        advice = Text("write {{ app.port }} in a *.j2 file", "请在 *.j2 文件中写 {{ app.port }}")
        yield Harm(DISCONNECTED_NEED, (*new.path, "port"), message, advice)
