"""Generic create, read, update, delete and find, driven by a resource type spec."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any
from urllib.parse import quote

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from stacks.engine.openstack.answers import NotReached
from stacks.engine.openstack.api import Api
from stacks.engine.openstack.clocks import outside
from stacks.engine.openstack.rows import Change, Inputs, Kind, Property, Raw
from stacks.engine.provider import BROKEN, AnswerLost, Found, Properties, RefusedByApi, Window
from stacks.engine.values import has_unknown

CONFLICT_SECONDS = 60.0
"""How long a delete is retried while a dependent object is still being deleted."""

_UNDO_SECONDS = 60.0


def create(kind: Kind, api: Api, inputs: Inputs) -> Found:
    """Create an object and wait until it is usable. If a later step is rejected, delete the object again."""
    special = kind.special
    raw = special.create(api, inputs) if special.create else _post(kind, api, inputs)
    if special.finish:
        try:
            raw = special.finish(api, raw, inputs)
        except RefusedByApi as refused:
            raise _undone(kind, api, special.identify(raw), inputs, refused) from refused
    return found(kind, api, raw, inputs)


def read(kind: Kind, api: Api, id_: str, inputs: Inputs) -> Properties | None:
    """Return the object's outputs, or None if it no longer exists."""
    raw = _get(kind, api, id_, inputs)
    return None if raw is None else outputs(kind, api, raw, inputs)


def update(kind: Kind, api: Api, id_: str, old: Inputs, new: Inputs, changed: Sequence[str]) -> Properties:
    """Change in place; return outputs."""
    names = frozenset(changed)
    change = Change(id_, old, new, names, body(kind, new, names))
    raw = kind.special.update(api, change) if kind.special.update else put(kind, api, change)
    return outputs(kind, api, raw, new)


def delete(kind: Kind, api: Api, id_: str, inputs: Inputs) -> None:
    """Delete an object and wait until it is gone. Succeeds if it is already gone."""
    if kind.special.delete:
        kind.special.delete(api, id_, inputs)
        return
    path = one(kind, id_)
    try:
        there = api.insist(lambda: api.delete(kind.service, path, kind.version), CONFLICT_SECONDS)
    except RefusedByApi as refused:
        if refused.status == 409:
            refused.meaning = _in_use(kind, api, id_) or refused.meaning
        raise
    if there and kind.special.gone:
        kind.special.gone(api, id_)


def _in_use(kind: Kind, api: Api, id_: str) -> OutsideFailed | None:
    """Return an error listing the ports that block deleting a subnet or network, which Neutron does not name."""
    root, _, collection = kind.path.rpartition("/")
    filters = {"subnets": {"fixed_ips": f"subnet_id={id_}"}, "networks": {"network_id": id_}}
    if collection not in filters:
        return None
    try:
        ports = api.get(kind.service, f"{root}/ports", filters[collection])["ports"]
    except (RefusedByApi, AnswerLost):
        return None
    named = ", ".join(f"{p['name']} ({p['id']})" for p in ports if not p["device_owner"].startswith("network:"))
    fix = Text(
        "`govcloud deploy PATH --refresh` removes unused ports; for ports in use, delete their servers first",
        "`govcloud deploy PATH --refresh` 会删除闲置端口；其余端口请先删除其服务器",
    )
    what = Text(f"it still has ports: {named}", f"其中仍有端口：{named}")
    return OutsideFailed(what, code="network-has-ports", where=api.site, fix=fix) if named else None


def find(kind: Kind, api: Api, inputs: Inputs, known: frozenset[str], window: Window | None = None) -> list[Found]:
    """Return the objects that match `inputs`, except IDs in `known`. Marks those created outside `window`."""
    special = kind.special
    seen = special.find(api, inputs) if special.find else _search(kind, api, inputs)
    mine = [raw for raw in seen if special.identify(raw) not in known]
    return [_recovered(kind, api, raw, inputs, window) for raw in mine]


def existing(kind: Kind, api: Api, inputs: Inputs, known: frozenset[str]) -> list[Found]:
    """Return the existing objects for `inputs`, except IDs in `known`. Empty if the natural key is unknown."""
    special = kind.special
    if any(has_unknown(inputs.get(name)) for name in kind.natural_key):
        return []
    search = special.existing or special.find
    seen = search(api, inputs) if search else _search(kind, api, inputs)
    mine = {special.identify(raw): raw for raw in seen if special.identify(raw) not in known}
    if special.read:  # for these types, list responses have less detail than a read
        shown = {id_: read(kind, api, id_, inputs) for id_ in mine}
    else:
        shown = {id_: outputs(kind, api, raw, inputs) for id_, raw in mine.items()}
    return [Found(id_, properties) for id_, properties in shown.items() if properties is not None]


def _recovered(kind: Kind, api: Api, raw: Raw, inputs: Inputs, window: Window | None) -> Found:
    made = kind.made(raw, inputs)
    if window and outside(window, made, api.clock_ahead(kind.service)):
        return Found(kind.special.identify(raw), {}, stranger=made)
    settled = kind.special.settle(api, raw, inputs) if kind.special.settle else raw
    reason = kind.special.broken(settled, inputs)
    shown = outputs(kind, api, settled, inputs)
    return Found(kind.special.identify(settled), {**shown, BROKEN: reason} if reason else shown)


def found(kind: Kind, api: Api, raw: Raw, inputs: Inputs) -> Found:
    return Found(kind.special.identify(raw), outputs(kind, api, raw, inputs))


def outputs(kind: Kind, api: Api, raw: Raw, inputs: Inputs) -> Properties:
    """Return the outputs in the format of the Terraform-bridged pulumi-openstack provider."""
    shown = {row.name: row.output(raw, inputs) for row in kind.properties}
    shown["id"] = kind.special.identify(raw)
    shown["region"] = inputs.get("region") or api.region
    if kind.special.outputs:
        shown |= kind.special.outputs(raw, inputs)
    if kind.meta:
        shown["__meta"] = kind.meta
    return shown


def body(kind: Kind, inputs: Inputs, names: Iterable[str]) -> Raw:
    """Return the request body for the named inputs. A removed input is reset to its empty value."""
    rows = [kind.by_name[name] for name in sorted(names)]
    return {row.key: row.encode(inputs.get(row.name)) for row in rows if row.key}


def put(kind: Kind, api: Api, change: Change) -> Raw:
    """Send the changed properties, or only read the object if the request body is empty."""
    path = one(kind, change.id)
    if not change.body:
        return dict(api.get(kind.service, path, version=kind.version)[kind.key])
    answer = api.send(kind.update_method, kind.service, path, {kind.key: change.body}, version=kind.version)
    return dict(answer[kind.key])


def one(kind: Kind, id_: str) -> str:
    """Return the API path of one object."""
    return f"{kind.path}/{quote(id_, safe='')}"


def _post(kind: Kind, api: Api, inputs: Inputs) -> Raw:
    sent = body(kind, inputs, [row.name for row in kind.properties if inputs.get(row.name) is not None])
    sent |= inputs.get("valueSpecs") or {}
    if kind.special.body:
        sent = kind.special.body(api, inputs, sent)
    return dict(api.send("POST", kind.service, kind.path, {kind.key: sent}, version=kind.version)[kind.key])


def _get(kind: Kind, api: Api, id_: str, inputs: Inputs) -> Raw | None:
    if kind.special.read:
        return kind.special.read(api, id_, inputs)
    answer = api.get_or_none(kind.service, one(kind, id_), version=kind.version)
    return None if answer is None else dict(answer[kind.key])


def _search(kind: Kind, api: Api, inputs: Inputs) -> list[Raw]:
    """Return the objects that match the natural key exactly, including its unset values."""
    wanted = {
        name: inputs.get(name) or (kind.own[name](api) if name in kind.own else None) for name in kind.natural_key
    }
    rows = [kind.by_name[name] for name in kind.natural_key]
    query = {row.key: wanted[row.name] for row in rows if isinstance(wanted[row.name], str) and row.key}
    listed = api.get(kind.service, kind.path, query, version=kind.version)[kind.plural]
    return [raw for raw in listed if all(_matches(row, raw, inputs, wanted[row.name]) for row in rows)]


def _matches(row: Property, raw: Raw, inputs: Inputs, wanted: Any) -> bool:
    return bool(row.same(row.output(raw, inputs)) == row.same(wanted))


def _undone(kind: Kind, api: Api, id_: str, inputs: Inputs, refused: RefusedByApi) -> RefusedByApi | AnswerLost:
    """Roll back a partly completed create and return the exception to raise."""
    if isinstance(refused, NotReached):
        return AnswerLost(f"{refused}; {kind.type} {id_} had already been created", refused.meaning)
    try:
        delete(kind, api.within(_UNDO_SECONDS), id_, inputs)
    except (RefusedByApi, AnswerLost) as left:
        told = f"{refused}; {kind.type} {id_} was created and could not be deleted: {left}"
        return AnswerLost(told, refused.meaning)
    return RefusedByApi(refused.status, f"{refused}; the partly created object was deleted", refused.meaning)
