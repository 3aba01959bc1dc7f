"""Computes which inputs changed and whether the changes force a replacement."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from stacks.engine.openstack.specs import PropertySpec, ResourceTypeSpec
from stacks.engine.provider import UNUSABLE_KEY, InputDiff


def diff_inputs(
    spec: ResourceTypeSpec, old: Mapping[str, Any], new: Mapping[str, Any], outputs: Mapping[str, Any]
) -> InputDiff:
    """Return the changed inputs. An input also counts as changed if its actual value in `outputs` differs."""
    changed = tuple(row.name for row in spec.properties if _has_changed(row, old, new, outputs))
    replace = tuple(name for name in changed if spec.by_name[name].force_new)
    if outputs.get(UNUSABLE_KEY):
        name = spec.natural_key[0]
        changed, replace = tuple(dict.fromkeys((*changed, name))), tuple(dict.fromkeys((*replace, name)))
    return InputDiff(changed, replace, bool(replace) and _must_delete_first(spec, old, new))


def _has_changed(row: PropertySpec, old: Mapping[str, Any], new: Mapping[str, Any], outputs: Mapping[str, Any]) -> bool:
    wanted, had, actual = (row.normalize(values.get(row.name)) for values in (new, old, outputs))
    if new.get(row.name) is None:
        return not row.computed and bool(wanted != had)
    if row.echo or outputs.get(row.name) is None:
        return bool(wanted != had)
    if row.agrees is None:
        return bool(wanted != actual)
    # Old inputs may have been copied from the API, in which case they differ only by what the API added.
    replaced = had not in (wanted, actual)
    return replaced or not row.agrees(new[row.name], outputs[row.name])


def _must_delete_first(spec: ResourceTypeSpec, old: Mapping[str, Any], new: Mapping[str, Any]) -> bool:
    """Return whether the old object must be deleted first, because the new one needs its name or another value."""
    named = any(row.autoname and row.name not in new.get("__defaults", ()) for row in spec.properties)
    return named or spec.hooks.clashes(old, new)
