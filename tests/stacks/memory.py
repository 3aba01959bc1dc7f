"""An in-memory site that accepts any resource type, rejects what a real site would, and records each call."""

import itertools
import threading
from collections.abc import Mapping, Sequence
from ipaddress import IPv4Address
from typing import Any

from stacks.engine.openstack.types import KINDS
from stacks.engine.provider import ApiRejected, CloudObject, CreationWindow, InputDiff, Properties
from stacks.engine.values import has_unknown

USER = "openstack:identity/user:User"
ADDRESS = "openstack:networking/floatingIp:FloatingIp"


class MemorySite:
    """The objects of one site: id -> (type, inputs)."""

    def __init__(self) -> None:
        self.objects: dict[str, tuple[str, Properties]] = {}
        self.calls: list[tuple[str, str]] = []
        self.lock = threading.RLock()
        self.numbers = itertools.count(1)

    def connect(self, package: str, inputs: Mapping[str, Any]) -> MemoryProvider:
        assert package == "openstack"
        return MemoryProvider(self, inputs)

    def users_of(self, id_: str) -> list[str]:
        """Return the objects that depend on this one; a server does not depend on its image or flavor."""
        held = [(type_, {**inputs, "imageId": "", "flavorId": ""}) for type_, inputs in self.objects.values()]
        return [f"{type_} {inputs.get('name')}" for type_, inputs in held if id_ in str(inputs)]


class MemoryProvider:
    """Implements stacks.engine.provider.Provider; an account works only while it exists at the site."""

    def __init__(self, site: MemorySite, inputs: Mapping[str, Any]) -> None:
        self._site, self._inputs = site, inputs

    def check(self, type_: str, inputs: Mapping[str, Any], old: Mapping[str, Any] | None, urn: str) -> Properties:
        return {**inputs, "__defaults": []}

    def diff(self, type_: str, old: Mapping[str, Any], new: Mapping[str, Any], outputs: Mapping[str, Any]) -> InputDiff:
        return InputDiff(tuple(sorted(key for key in old.keys() | new.keys() if old.get(key) != new.get(key))))

    def create(self, type_: str, inputs: Mapping[str, Any], seconds: float) -> CloudObject:
        with self._call("create", type_):
            id_ = f"#{next(self._site.numbers)}#"
            self._site.objects[id_] = (type_, {k: v for k, v in inputs.items() if not k.startswith("__")})
            return CloudObject(id_, self._outputs(id_))

    def read(self, type_: str, id_: str, inputs: Mapping[str, Any], seconds: float) -> Properties | None:
        with self._call("read", type_):
            return self._outputs(id_) if id_ in self._site.objects else None

    def update(
        self,
        type_: str,
        id_: str,
        old: Mapping[str, Any],
        new: Mapping[str, Any],
        changed: Sequence[str],
        seconds: float,
    ) -> Properties:
        with self._call("update", type_):
            self._site.objects[id_] = (type_, dict(new))
            return self._outputs(id_)

    def delete(
        self, type_: str, id_: str, inputs: Mapping[str, Any], outputs: Mapping[str, Any], seconds: float
    ) -> None:
        with self._call("delete", type_):
            kept = self._site.objects.pop(id_)
            if users := self._site.users_of(id_):
                self._site.objects[id_] = kept
                raise ApiRejected(409, f"{type_} {id_} is used by {users}")

    def find(
        self,
        type_: str,
        inputs: Mapping[str, Any],
        known: frozenset[str],
        seconds: float,
        window: CreationWindow | None = None,
    ) -> list[CloudObject]:
        return []

    def find_existing(
        self, type_: str, inputs: Mapping[str, Any], known: frozenset[str], seconds: float
    ) -> list[CloudObject]:
        key = ("pool",) if type_ == ADDRESS else KINDS[type_].natural_key
        if any(has_unknown(inputs.get(name)) for name in key):
            return []
        with self._call("look", type_):
            same = {
                id_: held
                for id_, (of, held) in self._site.objects.items()
                if of == type_ and id_ not in known and all(held.get(name) == inputs.get(name) for name in key)
            }
            # The API returns a private key only when its key pair is created.
            outputs_by_id = {
                id_: {**self._outputs(id_), "publicKey": held.get("publicKey", "a b")} for id_, held in same.items()
            }
            return [
                CloudObject(id_, {k: v for k, v in o.items() if k != "privateKey"}) for id_, o in outputs_by_id.items()
            ]

    def invoke(self, token: str, args: Mapping[str, Any], seconds: float) -> Properties:
        with self._call("invoke", token):
            return {**args, "id": f"id of {args.get('name') or args['networkId']}"}

    def _outputs(self, id_: str) -> Properties:
        inputs = self._site.objects[id_][1]
        number = id_.strip("#")
        address = str(IPv4Address("240.0.0.0") + int(number, 36))  # some tests use words as IDs
        known = {"accessIpV4": address, "allFixedIps": [address], "address": f"public {number}"}
        known["domainId"] = "default"
        return {**known, "privateKey": "a private key", **inputs, "id": id_}

    def _is_account(self, held: Properties) -> bool:
        return (held.get("name"), held.get("password")) == (self._inputs["userName"], self._inputs["password"])

    def _call(self, op: str, type_: str) -> threading.RLock:
        with self._site.lock:
            self._site.calls.append((op, type_))
            account = self._inputs.get("userName")
            if account and not any(self._is_account(held) for _, held in self._site.objects.values()):
                raise ApiRejected(401, f"{op} {type_}: there is no such account")
        return self._site.lock
