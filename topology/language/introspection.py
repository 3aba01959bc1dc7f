"""Introspects the topology model to find which object type belongs at which path."""

import types
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from functools import lru_cache
from typing import Any, Union, get_args, get_origin

from pydantic import BeforeValidator

from topology.diagnostics.rules import Path
from topology.model import Cloud
from topology.model.values import Strict


def object_at(path: Path) -> type[Strict] | None:
    """Return the model class at `path`, or None if the path does not lead to an object."""
    here = unwrap_type(_find_type(path))
    return here if _is_object(here) else None


@lru_cache(maxsize=4096)  # the revisions of a topology repeat nearly all paths
def takes_only_text(path: Path) -> bool:
    """Return whether the value at `path` is always written as text, such as a name, a schedule or a day."""
    annotation = _find_type(path)
    marks = (mark for one in (annotation, *get_args(annotation)) for mark in getattr(one, "__metadata__", ()))
    # A text with a converter, such as an amount of money, also takes numbers.
    has_converter = any(isinstance(mark, BeforeValidator) for mark in marks)
    return unwrap_type(annotation) is date or (unwrap_type(annotation) is str and not has_converter)


def _find_type(path: Path) -> Any:
    here: Any = Cloud
    for part in path:
        here = _child_type(unwrap_type(here), part)
    return here


def empty_value_at(path: Path) -> dict[str, Any] | list[Any] | None:
    """Return the value of a YAML key that has no content: `{}` or `[]` for an optional topology section.

    For any other key the result is None.
    """
    owner = object_at(path[:-1])
    info = owner.model_fields.get(str(path[-1])) if owner else None
    if info is None or info.is_required():
        return None
    kind, item_type = split_container_type(info.annotation)
    if kind == "list":
        return []
    return {} if kind or _is_object(item_type) else None


def unwrap_type(annotation: Any) -> Any:
    """Return a type without `Annotated` and without the `None` of an optional."""
    while True:
        if hasattr(annotation, "__metadata__"):
            annotation = annotation.__origin__
            continue
        rest = [a for a in get_args(annotation) if a is not types.NoneType]
        if get_origin(annotation) in {Union, types.UnionType} and len(rest) == 1:
            annotation = rest[0]
            continue
        return annotation


def split_container_type(annotation: Any) -> tuple[str, Any]:
    """Return a type's container kind ("mapping", "list" or "") and its item type."""
    annotation = unwrap_type(annotation)
    origin, arguments = get_origin(annotation), get_args(annotation)
    if origin is Mapping:
        return "mapping", arguments[1]
    if origin in {tuple, Sequence}:
        return "list", arguments[0]
    return "", annotation


def walk_object_types(start: type[Strict] = Cloud, path: tuple[str, ...] = ()) -> Iterator[tuple[str, type[Strict]]]:
    """Yield each path pattern where an object may occur, such as `departments.*.applications.*`, with its class."""
    yield ".".join(path), start
    for name, info in start.model_fields.items():
        kind, item_type = split_container_type(info.annotation)
        if _is_object(unwrap_type(item_type)):
            yield from walk_object_types(unwrap_type(item_type), (*path, name, "*") if kind else (*path, name))


def _child_type(here: Any, part: str | int) -> Any:
    if _is_object(here):
        info = here.model_fields.get(part)
        return info.annotation if info else None
    kind, item_type = split_container_type(here)
    return item_type if kind else None


def _is_object(annotation: Any) -> bool:
    return isinstance(annotation, type) and issubclass(annotation, Strict)
