"""Tests whether the supervisors' reader role can write, using the temporary project of `preflight --try`.

A temporary account with only that role sends one write request to each service. The requests change nothing even where
they are allowed, so the account is the only object that needs to be removed.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from health.preflight.apis import OpenStackReader
from health.preflight.facts import ReaderTrial
from stacks.duties import role_for_duty
from stacks.passwords import POLICY_SYMBOLS, generate_password
from stacks.rollout.owners import parse_owner
from stacks.sites import Connection, call_catching_errors, connect, http_error, response_json
from topology.model import Cloud

FORBIDDEN, OVER_QUOTA = 403, 413
OVERSIZED_VOLUME_GB = 2**31 - 1
"""The largest volume size that Cinder's API accepts.

Cinder checks policy before quota, so requesting this size tests the policy without creating a volume.
"""
MARKER_PREFIX = "reader-at-"


@dataclass(frozen=True)
class _TrialApiClient:
    """An OpenStack API client that acts as the administrator or, if `token` is set, as the temporary reader account."""

    connection: Connection
    token: str = ""
    project: str = ""

    def send(self, method: str, service: str, path: str, body: Mapping[str, Any] | None = None) -> Any:
        """Send one request and return the response, whatever its status. The body is never logged."""
        url = OpenStackReader(self.connection).build_url(service, path)
        options: dict[str, Any] = {"json": body, "raise_exc": False, "redirect": False, "log": False}
        if self.token:
            # The administrator's endpoints respect the overrides in clouds.yaml, but may contain its own project's id.
            url = url.replace(self.connection.session.get_project_id(), self.project)
            options |= {"authenticated": False, "headers": {"X-Auth-Token": self.token}}
        return self.connection.session.request(url, method, **options)

    def require(self, method: str, service: str, path: str, body: Mapping[str, Any] | None = None) -> Any:
        """Send one request and return the response. Raises OutsideFailed unless it succeeds."""
        response = self.send(method, service, path, body)
        if not 200 <= response.status_code < 300:
            raise http_error(service, response)
        return response


def try_reader_writes(trial: Cloud, site: str, folder: Path) -> ReaderTrial | GovcloudError:
    """Create a temporary account with only the reader role, and return the services that accept its writes.

    The account is recorded in `folder` before it is created; `remove_reader_accounts` deletes it.
    """

    def run() -> ReaderTrial:
        admin = _TrialApiClient(connect(trial.sites[site].openstack, trial.sites[site].limits.api))
        (folder / f"{MARKER_PREFIX}{site}").touch()
        return _send_writes(_create_reader(admin, trial, site))

    return call_catching_errors(site, run)


def _create_reader(admin: _TrialApiClient, trial: Cloud, site: str) -> _TrialApiClient:
    apis = OpenStackReader(admin.connection)
    domain = apis.find_domain(trial.sites[site].domain)
    projects = apis.list_all("identity", "/projects", "projects", {"name": trial.name, "domain_id": domain})
    project = _require_first("project", list(projects))["id"]
    roles = apis.list_all("identity", "/roles", "roles", {"name": role_for_duty("supervise", trial.sites[site])})
    role = _require_first("role", list(roles))["id"]
    password = generate_password(POLICY_SYMBOLS)
    account = {
        "name": _format_account_name(trial),
        "domain_id": domain,
        "description": f"govcloud {trial.name}",
        "password": password,
        "options": {"ignore_change_password_upon_first_use": True},
    }
    user = admin.require("POST", "identity", "/users", {"user": account}).json()["user"]["id"]
    admin.require("PUT", "identity", f"/projects/{project}/users/{user}/roles/{role}")
    identity = {"methods": ["password"], "password": {"user": {"id": user, "password": password}}}
    login = {"auth": {"identity": identity, "scope": {"project": {"id": project}}}}
    token = admin.require("POST", "identity", "/auth/tokens", login).headers["X-Subject-Token"]
    return _TrialApiClient(admin.connection, token, project)


def _send_writes(reader: _TrialApiClient) -> ReaderTrial:
    """Send a harmless write to Nova, Neutron and Cinder as the reader account, and return the services that allow it.

    Each service is read first, to show that a refused write is not caused by an unusable token.
    """
    network = _require_first("network", _list(reader, "network", f"/networks?project_id={reader.project}", "networks"))
    server = _require_first("server", _list(reader, "compute", "/servers", "servers"))
    writes = {
        "network": ("PUT", f"/networks/{network['id']}", {"network": {"name": network["name"]}}),
        "compute": ("PUT", f"/servers/{server['id']}", {"server": {"name": server["name"]}}),
    }
    volume_write: dict[str, tuple[str, str, dict[str, Any]]] = {}
    if OpenStackReader(reader.connection).endpoint_url("block-storage"):
        _list(reader, "block-storage", "/volumes", "volumes")
        volume_write["block-storage"] = ("POST", "/volumes", {"volume": {"size": OVERSIZED_VOLUME_GB}})
    writable = []
    for service, (method, path, body) in (writes | volume_write).items():
        response = reader.send(method, service, path, body)
        if 200 <= response.status_code < 300 or (service in volume_write and response.status_code == OVER_QUOTA):
            writable.append(service)
        elif response.status_code != FORBIDDEN:
            raise http_error(service, response)
    return ReaderTrial(tuple(writable))


def _list(client: _TrialApiClient, service: str, path: str, key: str) -> list[Any]:
    return list(response_json(service, client.require("GET", service, path))[key])


def _require_first(kind: str, found: list[Any]) -> Any:
    if not found:
        what = Text(
            f"OpenStack does not list the {kind} needed for the trial deployment", f"OpenStack 未列出试建所需的 {kind}"
        )
        raise OutsideFailed(what, code="trial-object-missing")
    return found[0]


def _format_account_name(trial: Cloud) -> str:
    return f"{trial.name}-reader"


def list_reader_sites(folder: Path) -> list[str]:
    """Return the sites where the temporary reader account of `preflight --try` may still exist."""
    return sorted(marker.name.removeprefix(MARKER_PREFIX) for marker in folder.glob(f"{MARKER_PREFIX}*"))


def remove_reader_accounts(trial: Cloud, folder: Path) -> GovcloudError | None:
    """Delete the temporary accounts that are recorded in `folder`. Return an error if one remains."""

    def remove(site: str) -> None:
        admin = _TrialApiClient(connect(trial.sites[site].openstack, trial.sites[site].limits.api))
        apis = OpenStackReader(admin.connection)
        query = {"name": _format_account_name(trial), "domain_id": apis.find_domain(trial.sites[site].domain)}
        for user in list(apis.list_all("identity", "/users", "users", query)):
            if parse_owner(user.get("description") or "") == trial.name:
                admin.require("DELETE", "identity", f"/users/{user['id']}")
        (folder / f"{MARKER_PREFIX}{site}").unlink()

    errors = [call_catching_errors(site, partial(remove, site)) for site in list_reader_sites(folder)]
    return next(filter(None, errors), None)
