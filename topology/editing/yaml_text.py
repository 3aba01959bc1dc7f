"""Edits YAML as text, so that everything outside the edit keeps its comments and formatting.

The functions expect text that the topology parser has accepted.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import yaml

from topology.diagnostics.rules import Path
from topology.language.decoding import replace_special_spaces
from topology.language.scalars import MAX_DIGITS, resolve_scalar

DEFAULT_INDENT = 2
_LINE_BREAK = re.compile(r"\r\n|\r|\n")
_PLAIN_TEXT = re.compile(r"[\w/]([\w./ -]*[\w./-])?")


@dataclass
class _Node:
    """A YAML value with its start and end offsets in the text. A mapping's `children` alternate keys and values.

    A block mapping or list ends with its last value, before any comments that follow it.
    """

    event: Any
    start: int
    end: int
    children: list[_Node] = field(default_factory=list)

    @property
    def is_block_mapping(self) -> bool:
        return isinstance(self.event, yaml.MappingStartEvent) and not self.event.flow_style

    @property
    def is_alias(self) -> bool:
        return isinstance(self.event, yaml.AliasEvent)

    def find_child(self, part: str | int) -> _Node | None:
        if isinstance(part, int):
            return self.children[part]
        pairs = zip(self.children[::2], self.children[1::2], strict=True)
        return next((value for key, value in pairs if getattr(key.event, "value", None) == part), None)

    def walk(self) -> Iterator[_Node]:
        yield self
        for child in self.children:
            yield from child.walk()


def render_flow(value: Any) -> str:
    """Return plain data as one line of YAML, with quotes wherever YAML parsers could read a string differently."""
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{render_flow(key)}: {render_flow(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(render_flow, value)) + "]"
    if isinstance(value, str) and _PLAIN_TEXT.fullmatch(value) and not _looks_like_another_type(value):
        return value
    return json.dumps(value, ensure_ascii=False)


def _looks_like_another_type(text: str) -> bool:
    return (len(text) > MAX_DIGITS and text[0].isdigit()) or resolve_scalar(text) != ("str", text, None)


def replace_value(text: str, path: Path, value: Any) -> str:
    """Return the YAML text with the value at an existing key path replaced."""
    text = _unshare_path(text, path)
    node = _follow_path(_compose(text), path)[-1]
    return text[: node.start] + render_flow(value) + text[node.end :]


def set_value(text: str, path: Sequence[str | int], value: Any) -> str:
    """Return the YAML text with a value at a key path, which may or may not exist."""
    text = _unshare_path(text, tuple(path))
    exists = len(_follow_path(_compose(text), tuple(path))) > len(path)
    return replace_value(text, tuple(path), value) if exists else insert_entry(text, path, value)


def list_block_lines(text: str) -> list[str]:
    """Return the lines of a document's top-level mapping with their comments, or none if it is in flow style."""
    root = _compose(text)
    if not root.is_block_mapping or root.children[0].event.start_mark.column:
        return []
    return _LINE_BREAK.split(text[root.children[0].start : _find_line_end(text, root.end)])


def insert_entry(text: str, path: Sequence[str | int], value: Any, block_lines: Sequence[str] = ()) -> str:
    """Return the YAML text with a new last entry at the key path `path`, creating any missing parent mappings.

    Inside a block mapping the value is written as `block_lines`, if there are any; otherwise it is one line.
    """
    text = _unshare_path(text, tuple(path))
    nodes = _follow_path(_compose(text), tuple(path))
    parent, keys = nodes[-1], path[len(nodes) - 1 :]
    indent = _measure_indent(nodes)
    if parent.is_block_mapping:
        column = parent.children[0].event.start_mark.column
        return _insert_lines(text, parent.end, column, _render_block(keys, value, block_lines, indent))
    entry = render_flow(_nest(keys, value))
    if parent.children:
        end = parent.children[-1].end
        return f"{text[:end]}, {entry[1:-1]}{text[end:]}"
    # What remains is an empty value or `{}`.
    start = len(text[: parent.start].rstrip(" "))
    if nodes[-2].is_block_mapping:
        column = nodes[-2].children[0].event.start_mark.column + indent
        emptied = text[:start] + text[parent.end :]
        return _insert_lines(emptied, start, column, _render_block(keys, value, block_lines, indent))
    return f"{text[:start]}{'' if text[:start].endswith(':') else ':'} {entry}{text[parent.end :]}"


class NewEntry(NamedTuple):
    """The arguments of one `insert_entry`."""

    path: Path
    value: Any
    block_lines: Sequence[str] = ()


def insert_entries(text: str, entries: Sequence[NewEntry]) -> str:
    """Return the text as `insert_entry` would leave it, but parse it only once for all entries of block mappings."""
    while entries:
        root, others = _compose(text), []
        blocks: dict[Path, tuple[_Node, list[str]]] = {}
        for entry in entries:
            nodes = _follow_path(root, entry.path[:-1])
            if len(nodes) == len(entry.path) and nodes[-1].is_block_mapping and not any(n.event.anchor for n in nodes):
                lines = _render_block(entry.path[-1:], entry.value, entry.block_lines, _measure_indent(nodes))
                blocks.setdefault(entry.path[:-1], (nodes[-1], []))[1].extend(lines)
            else:
                others.append(entry)
        # Going backwards keeps the offsets valid. Of two mappings that end together, the outer one's lines come last.
        for parent, lines in sorted(blocks.values(), key=lambda block: (-block[0].end, block[0].start)):
            text = _insert_lines(text, parent.end, parent.children[0].event.start_mark.column, lines)
        if others:  # this may create the parent of the remaining ones
            text = insert_entry(text, *others[0])
        entries = others[1:]
    return text


def _nest(keys: Sequence[str | int], value: Any) -> Any:
    return {keys[0]: _nest(keys[1:], value)} if keys else value


def _render_block(keys: Sequence[str | int], value: Any, block_lines: Sequence[str], indent: int) -> list[str]:
    key = render_flow(keys[0])
    inner = _render_block(keys[1:], value, block_lines, indent) if keys[1:] else block_lines
    return [f"{key}:", *_indent_lines(inner, indent)] if inner else [f"{key}: {render_flow(value)}"]


def _indent_lines(lines: Sequence[str], width: int) -> list[str]:
    return [" " * width + line if line.strip() else "" for line in lines]


def _measure_indent(nodes: Sequence[_Node]) -> int:
    columns = [node.children[0].event.start_mark.column for node in nodes if node.is_block_mapping]
    return columns[-1] - columns[-2] if len(columns) > 1 else DEFAULT_INDENT


def _insert_lines(text: str, after: int, column: int, lines: Sequence[str]) -> str:
    """Insert lines after the line that contains the offset `after`, and after any indented comments that follow it."""
    end = _find_line_end(text, after)
    comments = re.compile(rf"(?:(?:{_LINE_BREAK.pattern}) {{{column + 1},}}#[^\r\n]*)*").match(text, end)
    end = comments.end() if comments else end
    line_break = found[0] if (found := _LINE_BREAK.search(text)) else "\n"
    return text[:end] + "".join(line_break + line for line in _indent_lines(lines, column)) + text[end:]


def _find_line_end(text: str, offset: int) -> int:
    found = _LINE_BREAK.search(text, offset)
    return found.start() if found else len(text)


def _unshare_path(text: str, path: Path) -> str:
    """Rewrite the anchors and aliases along a path, so that an edit there changes no other part of the document."""
    while True:
        root = _compose(text)
        for node in _follow_path(root, path):
            if node.is_alias:
                text = text[: node.start] + render_flow(_read_value(root, node)) + text[node.end :]
                break
            if alias := _find_next_alias(root, node):
                # The first alias takes over the anchor and the present value, and the others then refer to it.
                anchor = f"&{node.event.anchor}"
                text = f"{text[: alias.start]}{anchor} {render_flow(_read_value(root, node))}{text[alias.end :]}"
                start = text.index(anchor, node.start)
                text = text[:start].rstrip(" ") + text[start + len(anchor) :]
                break
        else:
            return text


def _find_next_alias(root: _Node, node: _Node) -> _Node | None:
    """Return the first YAML alias that refers to a node's anchor before that anchor is redefined, or None."""
    anchor = node.event.anchor
    later = (other for other in root.walk() if other.event.anchor == anchor and other.start > node.start)
    found = next(later, None) if anchor else None
    return found if found and found.is_alias else None


def _read_value(root: _Node, node: _Node) -> Any:
    if node.is_alias:
        earlier = (one for one in root.walk() if one.event.anchor == node.event.anchor and one.start < node.start)
        return _read_value(root, [one for one in earlier if not one.is_alias][-1])
    if isinstance(node.event, yaml.ScalarEvent):
        return resolve_scalar(node.event.value).value if node.event.implicit[0] else node.event.value
    items = [_read_value(root, child) for child in node.children]
    is_list = isinstance(node.event, yaml.SequenceStartEvent)
    return items if is_list else dict(zip(items[::2], items[1::2], strict=True))


def _follow_path(root: _Node, path: Path) -> list[_Node]:
    """Return the YAML nodes from the root along a key path, stopping at the first missing key."""
    nodes = [root]
    for part in path:
        child = nodes[-1].find_child(part) if nodes[-1].children else None
        if child is None:
            break
        nodes.append(child)
    return nodes


def _compose(text: str) -> _Node:
    line_starts = [0, *(found.end() for found in _LINE_BREAK.finditer(text)), len(text)]
    stack = [_Node(None, 0, 0)]
    events: Iterator[Any] = yaml.parse(replace_special_spaces(text), Loader=yaml.CSafeLoader)
    for event in events:
        start, end = (line_starts[mark.line] + mark.column for mark in (event.start_mark, event.end_mark))
        if isinstance(event, yaml.CollectionEndEvent):
            node = stack.pop()
            node.end = end if node.event.flow_style else node.children[-1].end
        elif isinstance(event, yaml.NodeEvent):
            # A block scalar ends after its line breaks.
            node = _Node(event, start, start + len(text[start:end].rstrip()))
            stack[-1].children.append(node)
            if isinstance(event, yaml.CollectionStartEvent):
                stack.append(node)
    return stack[0].children[0]
