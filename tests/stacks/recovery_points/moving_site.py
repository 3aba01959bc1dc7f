"""A fake site that also creates servers and networks, locks servers, and can lose its power."""

import shutil
from copy import copy, deepcopy
from typing import Any

from govcloud.errors import SiteUnreachable
from govcloud.text import Text
from tests.stacks.recovery_points.fake_site import GIB, FakeSite, refuse

LAUNCHED = "OS-SRV-USG:launched_at"
FLAVOR = {"original_name": "small", "vcpus": 1, "ram": 512, "disk": 1, "ephemeral": 0}
DEFAULTS: dict[str, dict[str, Any]] = {
    "servers": {"locked": False, "locked_reason": None, "OS-EXT-AZ:availability_zone": "nova", LAUNCHED: ""},
    "ports": {"admin_state_up": True, "device_id": "", "device_owner": "", "fixed_ips": []},
    "security_groups": {"security_group_rules": []},
    "floatingips": {"floating_ip_address": "198.51.100.7"},
}


class MovingSite(FakeSite):
    """A port with `is_novas` was created by Nova, which deletes it when it is detached."""

    is_down, max_instances = False, -1

    def install(self) -> None:
        """Add a flavor, and the movers' network with its router."""
        disks = {"OS-FLV-DISABLED:disabled": False, "OS-FLV-EXT-DATA:ephemeral": 0, "swap": ""}
        self.add("flavors", name="small", vcpus=1, ram=512, extra_specs={}, **disks)
        router = self.add("routers", external_gateway_info={"network_id": "edge"})
        network = self.add("networks", name="transfer")
        self.add("ports", network_id=network["id"], device_id=router["id"], device_owner="network:router_interface")

    def enter_project(self, project: str) -> MovingSite:
        view = copy(self)
        view.project_id = project
        return view

    def add(self, collection: str, **fields: Any) -> dict[str, Any]:
        own = {"project_id": self.project_id, "description": "", **deepcopy(DEFAULTS.get(collection, {}))}
        return super().add(collection, **own | fields)

    def list_own(self, *collections: str) -> list[dict[str, Any]]:
        return [row for name in collections for row in self.rows[name].values() if row["project_id"] == self.project_id]

    def list_ports(self, device: str) -> list[dict[str, Any]]:
        return [port for port in self.rows["ports"].values() if port["device_id"] == device]

    def send(self, service: str, method: str, path: str, body: Any = None, query: Any = None, **options: str) -> Any:
        if self.is_down:
            raise SiteUnreachable(Text("no power", "no power"), code="site-unreachable")
        if path == "/limits":
            names = ("maxTotalCores", "totalCoresUsed", "maxTotalRAMSize", "totalRAMUsed")
            used = {"maxTotalInstances": self.max_instances, "totalInstancesUsed": len(self.list_own("servers"))}
            return {"limits": {"absolute": dict.fromkeys(names, -1) | used}}
        if path == "/security-group-rules":
            self.before(method, path)
            for rule in body["security_group_rules"]:
                self.rows["security_groups"][rule["security_group_id"]]["security_group_rules"].append(rule)
            return None
        return super().send(service, method, path, body, query, **options)

    def _list(self, name: str, query: Any) -> Any:
        if "all_tenants" in query:
            return {name: [row for row in self.rows[name].values() if row["locked"]]}
        exact = {key: query[key] for key in ("description", "mac_address", "floating_ip_address") if key in query}
        rows = super()._list(name, query)[name]
        return {name: [row for row in rows if all(row.get(key) == value for key, value in exact.items())]}

    def create(self, name: str, fields: dict[str, Any]) -> Any:
        if name == "servers":
            return {"server": self._boot(fields)}
        if name == "routers":
            fields = fields | {"external_gateway_info": {"external_fixed_ips": [{"ip_address": "172.20.0.9"}]}}
        if name == "ports" and self._list(name, {key: fields[key] for key in ("network_id", "mac_address")})[name]:
            raise refuse(409, "the MAC address is in use")
        return super().create(name, fields)

    def _boot(self, fields: dict[str, Any]) -> dict[str, Any]:
        ports = [self.rows["ports"][one["port"]] for one in fields["networks"]]
        volumes = [self.rows["volumes"][one["uuid"]] for one in fields["block_device_mapping_v2"]]
        if any(port["device_id"] for port in ports) or any(volume["attachments"] for volume in volumes):
            raise refuse(409, "a port or volume is in use")
        if not volumes[0].get("bootable") or {one["project_id"] for one in ports + volumes} != {self.project_id}:
            raise refuse(400, "the volume is not bootable, or something belongs to another project")
        nova = {"OS-EXT-SRV-ATTR:root_device_name": "/dev/vda", "OS-EXT-STS:task_state": None, "config_drive": ""}
        addresses = [{"OS-EXT-IPS:type": "fixed", "OS-EXT-IPS-MAC:mac_addr": port["mac_address"]} for port in ports]
        own = {"name": fields["name"], "metadata": fields["metadata"], "addresses": {"network": addresses}}
        server = self.add("servers", status="ACTIVE", tenant_id=self.project_id, flavor=FLAVOR, **own, **nova)
        for port in ports:
            port["device_id"] = server["id"]
        for volume in volumes:
            self.attach(volume["id"], server["id"])
        return server

    def answer(self, method: str, name: str, row: dict[str, Any], rest: list[str], body: Any) -> Any:
        match rest:
            case ["add_router_interface"]:
                network, owner = self.rows["subnets"][body["subnet_id"]]["network_id"], "network:router_interface"
                self.add("ports", network_id=network, device_id=row["id"], device_owner=owner, fixed_ips=[body])
            case ["remove_router_interface"]:
                del self.rows["ports"][body["port_id"]]
            case ["members"]:
                row["members"] = [body["member"]]
            case ["os-interface", port]:
                self.rows["ports"][port]["device_id"] = ""
                if self.rows["ports"][port].get("is_novas"):
                    self.delete("ports", self.rows["ports"][port])
            case _:
                return super().answer(method, name, row, rest, body)
        return None

    def act(self, row: dict[str, Any], action: str, arguments: Any) -> Any:
        if action in {"lock", "unlock"}:
            row.update(locked=action == "lock", locked_reason=arguments and arguments["locked_reason"])
        elif action == "os-set_bootable":
            row.update(arguments)
        elif action == "os-volume_upload_image" and row["status"] == "available":
            own = {"name": arguments["image_name"], "owner": self.project_id, "size": row["size"] * GIB}
            image = self.add("images", status="active", **own)
            shutil.copyfile(self.locate(row["id"]), self.locate(image["id"]))
            return {action: {"image_id": image["id"], "size": row["size"]}}
        elif action == "rebuild":
            shutil.copyfile(self.locate(arguments["imageRef"]), self.locate(row["id"]))
            row.update({"image": {"id": arguments["imageRef"]}, LAUNCHED: f"{next(self._clock):09}"})
        else:
            return super().act(row, action, arguments)
        return None

    def delete(self, name: str, row: dict[str, Any]) -> None:
        users = (port for port in self.rows["ports"].values() if row["id"] in {port["network_id"], port["device_id"]})
        if name in {"networks", "routers"} and any(users):
            raise refuse(409, "it still has ports")
        for port in self.list_ports(row["id"]):
            port["device_id"] = ""
        for floating in (one for one in self.rows["floatingips"].values() if one["port_id"] == row["id"]):
            floating["port_id"] = None
        for subnet in [one for one in self.rows["subnets"].values() if one["network_id"] == row["id"]]:
            del self.rows["subnets"][subnet["id"]]
        super().delete(name, row)
