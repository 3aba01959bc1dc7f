"""Names, finds and deletes what a mover consists of at a site. operations/protection/movers.py creates them."""

from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.isolated_network.api import GLANCE, NEUTRON, NOVA, SiteApi, list_collection
from stacks.names import is_uuid
from stacks.recovery_points.storage import await_state


def name_mover(cloud: str, department: str) -> str:
    return f"govcloud-mover.{cloud}.{department}"


def resolve_reference(api: SiteApi, kind: str, reference: str) -> str:
    """Return the ID of the one network, image or flavor that `sites.*.movers` names."""
    query: dict[str, str] = {"id" if is_uuid(reference) else "name": reference}
    if kind == "flavor":
        rows = list_collection(api, NOVA, "/flavors", "flavors", {"is_public": "None"})
    else:
        rows = list_collection(api, GLANCE if kind == "image" else NEUTRON, f"/{kind}s", f"{kind}s", query)
    ids = {row["id"] for row in rows if reference in {row["id"], row["name"]}}
    if len(ids) != 1:
        raise InputInvalid(
            Text(
                f"{api.site} has {len(ids)} {kind}s named {reference}",
                f"{api.site} 有 {len(ids)} 个名为 {reference} 的 {kind}",
            ),
            code="mover-reference-unresolved",
            where=f"sites.{api.site}.movers.{kind}",
            fix=Text(
                f"give the ID from `openstack {kind} list`, or run `govcloud deploy` if it creates this {kind}",
                f"请填写 `openstack {kind} list` 中的 ID；若该资源由 `govcloud deploy` 创建，请先部署",
            ),
        )
    return str(ids.pop())


def list_movers(api: SiteApi, cloud: str) -> list[str]:
    """Return the departments that have a mover or a part of one. Its security group is made first, and deleted last."""
    prefix = name_mover(cloud, "")
    groups = list_collection(api, NEUTRON, "/security-groups", "security_groups", {"project_id": api.project_id})
    return sorted({one["name"].removeprefix(prefix) for one in groups if one["name"].startswith(prefix)})


def remove_mover(api: SiteApi, cloud: str, department: str) -> None:
    """Delete a department's mover. Nova only detaches its volumes, so all recovery points stay."""
    name = name_mover(cloud, department)
    for row in list_named_servers(api, name):
        delete_server(api, row["id"])
    for kind, key in (("floatingip", "description"), ("port", "name"), ("security_group", "name")):
        for row in list_own_objects(api, kind, {key: name}):
            api.send(NEUTRON, "DELETE", f"/{kind.replace('_', '-')}s/{row['id']}")


def list_named_servers(api: SiteApi, name: str) -> list[Any]:
    rows = list_collection(api, NOVA, "/servers/detail", "servers", {"name": name})
    return sorted((row for row in rows if row["name"] == name), key=lambda row: (row["created"], row["id"]))


def delete_server(api: SiteApi, server: str) -> None:
    api.send(NOVA, "DELETE", f"/servers/{server}")
    await_state(api, f"server {server}", lambda: "left" if api.find(NOVA, f"/servers/{server}") else "", ("",), 300)


def list_own_objects(api: SiteApi, kind: str, identity: dict[str, str]) -> list[Any]:
    path, query = f"/{kind.replace('_', '-')}s", {**identity, "project_id": api.project_id}
    return sorted(
        list_collection(api, NEUTRON, path, f"{kind}s", query), key=lambda row: (row["created_at"], row["id"])
    )
