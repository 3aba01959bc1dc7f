"""Fills in the placeholders of an application's probe steps.

Kept values come from the application and are untrusted, so they are URL-quoted in paths and bound in SQL.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from urllib.parse import quote, unquote, unquote_to_bytes

from pydantic import JsonValue

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from topology.model.applications import Probe, ProbeStep

PLACEHOLDER = re.compile(r"\{([a-z][a-z0-9_]*)\}")
PATH_PLACEHOLDER = re.compile(r"\{([a-z][a-z0-9_]*)(:path)?\}")
SQL_PLACEHOLDER = re.compile(r"(?P<quote>')?\{(?P<name>[a-z][a-z0-9_]*)\}(?(quote)')")
"""Matches `{name}` in SQL, with any enclosing quotes, because PostgreSQL binds no parameter inside a literal."""
CONTROL_CHARACTERS = re.compile(r"[\x00-\x1f\x7f]")
_ORIGIN = re.compile(r"^([a-z]+:)?//[^/?#]*", re.IGNORECASE)
_UNSAFE_PATH = re.compile(r"(^|/)\.\.?([/;]|$)|[\\\x00-\x1f\x7f]")
"""Tomcat reads `..;x` as `..`, and some servers read a backslash as a slash."""
_BARE_PERCENT = re.compile(r"%(?![0-9A-Fa-f]{2})")


class SchemaMissing(NoAnswer):
    """A statement refers to a table, function or schema that does not exist."""


@dataclass(frozen=True)
class StepResponse:
    """The response to one step. A successful SQL statement or command has the status 200.

    `text` is what `contains` searches, and `body` is what `keep` reads. They differ only for SQL, where `text` has all
    cells and `body` the first one, or None if there is no row. `is_status_stated` means that the
    status comes from the body of an HTTP 200 response.
    """

    status: int
    text: str = field(repr=False)
    body: str | None = field(repr=False)
    headers: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    is_status_stated: bool = False

    def list_headers(self, name: str) -> list[str]:
        return [value for key, value in self.headers if key.lower() == name.lower()]


@dataclass(frozen=True)
class StepValues:
    """The placeholder values available to a probe step. `{name}` stays literal unless the name is in `declared`."""

    declared: frozenset[str]
    known: Mapping[str, JsonValue] = field(repr=False)
    encoding: str = "utf-8"

    def fill_text(self, template: str) -> str:
        """Replace each placeholder once; a placeholder inside a value is not replaced. Raises NoAnswer."""
        return PLACEHOLDER.sub(
            lambda found: self._format(found[1]) if found[1] in self.declared else found[0], template
        )

    def fill_bytes(self, template: str) -> bytes:
        """Return a text with its placeholders filled in, in the application's encoding. Raises NoAnswer."""
        return self._encode(self.fill_text(template))

    def _encode(self, text: str) -> bytes:
        try:
            return text.encode(self.encoding)
        except UnicodeEncodeError:
            what = Text(f"a text cannot be sent in {self.encoding}", f"有文本无法以 {self.encoding} 编码发送")
            raise NoAnswer(what, code="probe-value-unsafe") from None

    def fill_path(self, template: str) -> str:
        """Return a request path with its values URL-quoted. `{name:path}` keeps its slashes. Raises NoAnswer."""
        queries: list[str] = []

        def fill(found: re.Match[str]) -> str:
            if found[1] not in self.declared:
                return found[0]
            if not found[2]:
                return self._quote(found[1])
            before, (path, separator, query) = template[: found.start()], self._split_url(found[1])
            if "?" in before:
                return quote(unquote_to_bytes(path + separator + query))
            queries.append(query)
            return path.lstrip("/") if before.endswith("/") else path

        filled = PATH_PLACEHOLDER.sub(fill, template)
        for query in filter(None, queries):
            filled += ("&" if "?" in filled else "?") + query
        return filled

    def fill_header(self, template: str) -> str:
        """Return an HTTP header value with its placeholders filled in. Raises NoAnswer for a control character."""
        for name in self.declared.intersection(PLACEHOLDER.findall(template)):
            if CONTROL_CHARACTERS.search(self._format(name)):
                raise _unsafe_value_error(name)
        return self.fill_text(template)

    def fill_json(self, template: JsonValue) -> JsonValue:
        """Fill in the strings of a JSON document. A string that is only a placeholder takes the value's type."""
        if isinstance(template, dict):
            return {key: self.fill_json(item) for key, item in template.items()}
        if isinstance(template, list):
            return [self.fill_json(item) for item in template]
        if not isinstance(template, str):
            return template
        whole = PLACEHOLDER.fullmatch(template)
        return self._look_up(whole[1]) if whole and whole[1] in self.declared else self.fill_text(template)

    def bind_sql(self, template: str) -> tuple[str, list[str]]:
        """Return a statement with `$1`, `$2` and so on in place of its placeholders, and the parameters."""
        parameters: list[str] = []

        def bind(found: re.Match[str]) -> str:
            if found["name"] not in self.declared:
                return found[0]
            parameters.append(self._format(found["name"]))
            return f"${len(parameters)}"

        return SQL_PLACEHOLDER.sub(bind, template), parameters

    def _look_up(self, name: str) -> JsonValue:
        if name not in self.known:
            raise NoAnswer(
                Text(
                    f"the value {{{name}}} is unavailable: it is a secret that is not set, or no earlier step kept it",
                    f"值 {{{name}}} 不可用：该密钥尚未设置，或之前的步骤没有保留它",
                ),
                code="probe-value-unavailable",
            )
        return self.known[name]

    def _format(self, name: str) -> str:
        text = format_value(self._look_up(name))
        if "\0" in text:
            raise _unsafe_value_error(name)
        return text

    def _split_url(self, name: str) -> tuple[str, str, str]:
        """Return a value's quoted path, any question mark and its query. Existing escapes are not quoted again."""
        text = _ORIGIN.sub("", self._format(name)).partition("#")[0]
        # A proxy and the server behind it may each decode the path once.
        if not text.strip("/?") or _UNSAFE_PATH.search(unquote(unquote(text.partition("?")[0]))):
            raise _unsafe_value_error(name)
        return quote(self._encode(_BARE_PERCENT.sub("%25", text)), safe="/?%&=+,;:").partition("?")

    def _quote(self, name: str) -> str:
        text = self._format(name)
        if text in {"", ".", ".."}:  # quoting leaves these as they are, and they would address another resource
            raise _unsafe_value_error(name)
        return quote(self._encode(text), safe="")


def format_value(value: JsonValue) -> str:
    """Return a value as it appears in a text: a string as it is, and anything else as JSON."""
    return value.encode(errors="replace").decode() if isinstance(value, str) else json.dumps(value)


def list_placeholders(step: ProbeStep) -> frozenset[str]:
    """Return the names in braces anywhere in a step."""
    return frozenset(name for text in _walk_strings(step.model_dump()) for name, _ in PATH_PLACEHOLDER.findall(text))


def can_delete_by_mark(probe: Probe) -> bool:
    """Return whether the cleanup steps need no receipt, so that they can delete a write that was never answered."""
    unknown = list_kept_names((*probe.write, *probe.read))
    for step in probe.cleanup:
        if unknown & list_placeholders(step):
            return False
        if is_lookup(step):
            unknown -= step.keep.keys()
    return any("mark" in list_placeholders(step) for step in probe.cleanup)


def is_lookup(step: ProbeStep) -> bool:
    """Return whether a cleanup step searches for the record by its mark, and saves values such as its ID."""
    return bool(step.get and step.keep) and "{mark}" in (step.contains or "")


def list_kept_names(steps: Iterable[ProbeStep]) -> set[str]:
    return {name for step in steps for name in step.keep}


def _walk_strings(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping | list | tuple):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _walk_strings(item)


def _unsafe_value_error(name: str) -> NoAnswer:
    return NoAnswer(
        Text(
            f"the value {{{name}}} cannot be sent, because it has a control character or would change the path",
            f"值 {{{name}}} 含有控制字符或会改变请求路径，不能发送",
        ),
        code="probe-value-unsafe",
    )
