"""Reads and writes stack state in Pulumi's JSON "deployment" format, version 3.

The format is used for state snapshots (checkpoints) and to move a stack between the embedded engine and the Pulumi CLI.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Literal

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.engine.urns import provider_urn
from stacks.engine.values import is_secret

Resource = dict[str, Any]
DEPLOYMENT_VERSION = 3
_RESOURCE_KEYS = ("urn", "type")
_PENDING = frozenset({"creating", "updating", "deleting", "reading"})


@dataclass(frozen=True)
class OperationIntent:
    """A write-ahead record that a create, update or delete was started and has no result yet.

    `at` is the Unix time of the start, and `resource` is the resource being changed.
    """

    op: str
    resource: Resource
    at: float


def utc_timestamp() -> str:
    return datetime.now(UTC).isoformat().replace("+00:00", "Z")


def iter_dependencies(resource: Resource) -> Iterator[str]:
    """Yield the URNs of a resource's dependencies, which must be created before it and deleted after it."""
    yield from resource.get("dependencies") or ()
    for key in ("parent", "deletedWith"):
        if resource.get(key):
            yield resource[key]
    if resource.get("provider"):
        yield provider_urn(resource["provider"])
    for urns in (resource.get("propertyDependencies") or {}).values():
        yield from urns or ()


def sort_by_dependencies(resources: Iterable[Resource]) -> list[Resource]:
    """Return the resources with dependencies first, otherwise in their original order."""
    by_urn = {resource["urn"]: resource for resource in resources}
    entered: set[str] = set()
    done: list[Resource] = []
    for urn in by_urn:
        pending = [(urn, False)]
        while pending:
            at, ready = pending.pop()
            if ready:
                done.append(by_urn[at])
            elif at in by_urn and at not in entered:
                entered.add(at)
                pending.append((at, True))
                pending.extend((below, False) for below in iter_dependencies(by_urn[at]))
    return done


def build_deployment(
    live: Mapping[str, Resource], pending_deletes: Iterable[Resource], intents: Iterable[OperationIntent], salt: str
) -> dict[str, Any]:
    """Return a stack's state as the JSON document that `pulumi stack import` accepts."""
    known = set(live)
    resources = [
        _prune_dangling_references(resource, known)
        for resource in (*sort_by_dependencies(live.values()), *pending_deletes)
    ]
    body: dict[str, Any] = {
        "manifest": {"time": utc_timestamp(), "magic": "", "version": ""},
        "secrets_providers": {"type": "passphrase", "state": {"salt": salt}},
        "resources": resources,
        "metadata": {},
    }
    pending = [{"resource": intent.resource, "type": intent.op, "at": intent.at} for intent in intents]
    if pending:
        body["pending_operations"] = pending
    return {"version": DEPLOYMENT_VERSION, "deployment": body}


def _prune_dangling_references(resource: Resource, known: set[str]) -> Resource:
    # A refresh drops objects that others still refer to, and Pulumi rejects a state with dangling references.
    if all(urn in known for urn in iter_dependencies(resource)):
        return resource
    kept = {key: value for key, value in resource.items() if key not in {"parent", "deletedWith"} or value in known}
    if "dependencies" in kept:
        kept["dependencies"] = [urn for urn in kept["dependencies"] if urn in known]
    if "propertyDependencies" in kept:
        kept["propertyDependencies"] = {
            key: [urn for urn in urns or () if urn in known] for key, urns in kept["propertyDependencies"].items()
        }
    return kept


@dataclass(frozen=True)
class DeploymentContent:
    """A parsed Pulumi state: live resources, replaced ones awaiting deletion, pending operations, encryption salt."""

    live: dict[str, Resource]
    pending_deletes: dict[tuple[str, str], Resource]
    intents: list[OperationIntent]
    salt: str


def parse_deployment(data: Any, where: str) -> DeploymentContent:
    """Parse a stack state in Pulumi's export format. Raises InputInvalid, naming the source `where`, if malformed."""
    if (
        not isinstance(data, dict)
        or data.get("version") != DEPLOYMENT_VERSION
        or not isinstance(data.get("deployment"), dict)
    ):
        raise _invalid_state_error(where, "not a Pulumi deployment of version 3", "不是第 3 版的 Pulumi 部署文件")
    body = data["deployment"]
    live: dict[str, Resource] = {}
    pending_deletes: dict[tuple[str, str], Resource] = {}
    for number, resource in enumerate(body.get("resources") or ()):
        if not isinstance(resource, dict) or not all(isinstance(resource.get(key), str) for key in _RESOURCE_KEYS):
            raise _invalid_state_error(
                where, f"resource number {number} has no URN or type", f"第 {number} 个资源缺少 URN 或类型"
            )
        if resource.get("delete"):
            pending_deletes[resource["urn"], resource.get("id", "")] = resource
        elif resource["urn"] in live:
            raise _invalid_state_error(where, f"{resource['urn']} appears twice", f"{resource['urn']} 出现两次")
        else:
            live[resource["urn"]] = resource
    intents = [
        OperationIntent(item["type"], item["resource"], float(item.get("at", 0)))
        for item in body.get("pending_operations") or ()
        if item.get("type") in _PENDING
    ]
    return DeploymentContent(live, pending_deletes, intents, _read_salt(body, where))


def _read_salt(body: Mapping[str, Any], where: str) -> str:
    provider = body.get("secrets_providers") or {}
    if provider.get("type", "passphrase") != "passphrase":
        # Pulumi names the provider even in an export with --show-secrets, which needs none.
        if not has_secret_as(body, "ciphertext"):
            return ""
        raise _invalid_state_error(
            where,
            f"its secrets provider is '{provider['type']}', not a passphrase",
            f"其加密由 {provider['type']} 负责，而非口令",
            Text(
                "export the stack with `pulumi stack export --show-secrets` and import that file",
                "请用 pulumi stack export --show-secrets 导出后再导入",
            ),
        )
    return str((provider.get("state") or {}).get("salt") or "")


def has_secret_as(value: Any, form: Literal["plaintext", "ciphertext"]) -> bool:
    """Return whether a JSON value holds a secret in the given form, at any depth."""
    if is_secret(value):
        return form in value
    children = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return any(has_secret_as(child, form) for child in children)


def _invalid_state_error(where: str, en: str, zh: str, fix: Text | None = None) -> InputInvalid:
    advice = fix or Text("restore the file from a backup; it was not modified", "请从备份恢复该文件；它未被改动")
    return InputInvalid(
        Text(f"the stack's state cannot be used: {en}", f"状态不可用：{zh}"),
        code="stack-state-invalid",
        where=where,
        fix=advice,
    )
