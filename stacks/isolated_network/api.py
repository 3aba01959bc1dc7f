"""Manages resources that are in no stack at one site, as the account and in the project of its clouds.yaml entry."""

from typing import Any, Protocol

from govcloud.errors import GovcloudError
from stacks.paging import Query, list_all_pages
from stacks.sites import call_catching_errors, connect, http_error
from topology.model import Cloud

NOVA, NEUTRON, CINDER, GLANCE, KEYSTONE = "compute", "network", "block_storage", "image", "identity"
MIN_TIMEOUT_S = 60.0
"""The minimum request timeout. A site's `limits.api` is sized for queries, and creates and deletes take longer."""


class SiteApi(Protocol):
    """The OpenStack APIs of one site."""

    site: str

    @property
    def project_id(self) -> str:
        """The id of the OpenStack project in which resources are created."""

    def has_volumes(self) -> bool:
        """Return whether the site has block storage, which is optional."""

    def send(
        self, service: str, method: str, path: str, body: Any = None, query: Query | None = None, *, version: str = ""
    ) -> Any:
        """Send a request, of the microversion `version`, and return the JSON response.

        Raises GovcloudError, except for a 404 on DELETE.
        """

    def find(self, service: str, path: str, *, version: str = "") -> Any:
        """Return the JSON response to a GET request, or None if the object does not exist."""


class OpenStackSiteApi:
    """Implements SiteApi with a clouds.yaml entry. Raises GovcloudError if the site is unreachable.

    `project` is the ID of a project to work in instead of the entry's. The account needs a role there.
    """

    def __init__(self, site: str, entry: str, timeout_s: float, project: str = "") -> None:
        self.site = site
        self._connection = self._call(lambda: connect(entry, max(timeout_s, MIN_TIMEOUT_S), project))

    @property
    def project_id(self) -> str:
        return str(self._call(self._connection.session.get_project_id))

    def has_volumes(self) -> bool:
        return bool(self._call(lambda: self._connection.endpoint_for("block-storage")))

    def send(
        self, service: str, method: str, path: str, body: Any = None, query: Query | None = None, *, version: str = ""
    ) -> Any:
        return self._request(service, method, path, version, may_be_gone=method == "DELETE", json=body, params=query)

    def find(self, service: str, path: str, *, version: str = "") -> Any:
        return self._request(service, "GET", path, version, may_be_gone=True)

    def _request(self, service: str, method: str, path: str, version: str, *, may_be_gone: bool, **content: Any) -> Any:
        def request() -> Any:
            adapter = getattr(self._connection, service)
            response = adapter.request(path, method, microversion=version or None, raise_exc=False, **content)
            if may_be_gone and response.status_code == 404:
                return None
            if response.status_code >= 400:
                raise http_error(f"{service} ({method} {path})", response)
            return response.json() if response.content and method != "DELETE" else None

        return self._call(request)

    def _call(self, call: Any) -> Any:
        result = call_catching_errors(self.site, call)
        if isinstance(result, GovcloudError):
            raise result
        return result


def connect_to_site(cloud: Cloud, site: str, project: str = "") -> SiteApi:
    return OpenStackSiteApi(site, cloud.sites[site].openstack, cloud.sites[site].limits.api, project)


def list_collection(api: SiteApi, service: str, path: str, key: str, query: Query | None = None) -> list[Any]:
    """Return the objects under `key` from all pages of a listing."""
    return list(list_all_pages(lambda page: api.send(service, "GET", path, query=page), key, query))
