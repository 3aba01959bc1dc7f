"""Login settings for a site, from a clouds.yaml entry or from the provider resource's inputs."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid
from stacks.clouds_yaml.regions import load_region
from stacks.endpoints import parse_provider_overrides, read_endpoint_overrides
from stacks.engine.openstack.responses import RequestNotSent
from stacks.engine.provider import Unsupported

_AUTH_INPUTS = {
    "authUrl": "auth_url",
    "userName": "username",
    "userId": "user_id",
    "password": "password",
    "tenantId": "project_id",
    "tenantName": "project_name",
    "userDomainName": "user_domain_name",
    "userDomainId": "user_domain_id",
    "projectDomainName": "project_domain_name",
    "projectDomainId": "project_domain_id",
    "domainId": "domain_id",
    "domainName": "domain_name",
    "token": "token",
    "applicationCredentialId": "application_credential_id",
    "applicationCredentialName": "application_credential_name",
    "applicationCredentialSecret": "application_credential_secret",
}
_CONNECTION_INPUTS = frozenset(
    {"cloud", "region", "insecure", "cacertFile", "cert", "key", "endpointType", "endpointOverrides"}
)
_IGNORED_INPUTS = frozenset(
    {"allowReauth", "delayedAuth", "disableNoCacheHeader", "maxRetries", "enableLogging", "defaultDomain", "version"}
)
_SCOPE = ("project_id", "project_name", "tenant_id", "tenant_name", "domain_id", "domain_name", "system_scope")


@dataclass(frozen=True)
class LoginSettings:
    """Authentication and TLS settings for one site. `auth` contains secrets and is excluded from repr."""

    method: str
    auth: Mapping[str, Any] = field(repr=False)
    region: str = ""
    interface: str = "public"
    verify: bool | str = True
    cert: tuple[str, str] | None = None
    overrides: Mapping[str, str] = field(default_factory=dict)

    @property
    def auth_url(self) -> str:
        return str(self.auth.get("auth_url", "")).rstrip("/")


def check_inputs(inputs: Mapping[str, Any]) -> None:
    """Raise Unsupported if a provider input is unknown or neither `cloud` nor `authUrl` is set. No I/O."""
    given = {key for key, value in inputs.items() if value not in (None, "", "false") and not key.startswith("__")}
    unknown = sorted(given - _AUTH_INPUTS.keys() - _CONNECTION_INPUTS - _IGNORED_INPUTS)
    if unknown:
        raise Unsupported(f"pulumi:providers:openstack: input {', '.join(unknown)} is not supported")
    if not given & {"cloud", "authUrl"}:
        raise Unsupported("pulumi:providers:openstack: give `cloud` (an entry of clouds.yaml) or `authUrl`")


def load_login_settings(inputs: Mapping[str, Any]) -> LoginSettings:
    """Return the login settings for provider inputs. Raises RequestNotSent if the `cloud` entry is unusable."""
    return _from_clouds_yaml(inputs) if inputs.get("cloud") else _from_inputs(inputs)


def _from_inputs(inputs: Mapping[str, Any]) -> LoginSettings:
    auth = {api: inputs[name] for name, api in _AUTH_INPUTS.items() if inputs.get(name)}
    default = inputs.get("defaultDomain") or "default"
    if "username" in auth and not {"user_domain_id", "user_domain_name"} & auth.keys():
        auth["user_domain_id"] = default
    if "project_name" in auth and not {"project_domain_id", "project_domain_name"} & auth.keys():
        auth["project_domain_id"] = default
    cert, key, ca_file = (_expand_home(inputs.get(name)) for name in ("cert", "key", "cacertFile"))
    return LoginSettings(
        method=_infer_auth_plugin(auth),
        auth=auth,
        region=inputs.get("region") or "",
        interface=(inputs.get("endpointType") or "public").removesuffix("URL"),
        verify=False if inputs.get("insecure") in {True, "true"} else ca_file or True,
        cert=(cert, key) if cert and key else None,
        overrides=parse_provider_overrides(inputs.get("endpointOverrides")),
    )


def _expand_home(path: str | None) -> str:
    """Expand `~` for the current user. The stack's state stores the path unexpanded."""
    return str(Path(path).expanduser()) if path else ""


def _infer_auth_plugin(auth: Mapping[str, Any]) -> str:
    if "application_credential_secret" in auth:
        return "v3applicationcredential"
    return "v3token" if "token" in auth else "v3password"


def _from_clouds_yaml(inputs: Mapping[str, Any]) -> LoginSettings:
    entry = inputs["cloud"]
    try:
        cloud = load_region(entry, region_name=inputs.get("region") or None)
    except InputInvalid as error:
        raise RequestNotSent(f"site {entry}: clouds.yaml has no usable entry of this name: {error}", error) from error
    verify, cert = cloud.get_requests_verify_args()
    return LoginSettings(
        method=cloud.config["auth_type"],
        auth=_apply_project_scope(cloud.config["auth"], inputs),
        region=inputs.get("region") or cloud.region_name or "",
        interface=str(cloud.get_interface() or "public"),
        verify=True if verify is None else verify,
        cert=(cert, cert) if isinstance(cert, str) else cert,
        overrides=read_endpoint_overrides(cloud) | parse_provider_overrides(inputs.get("endpointOverrides")),
    )


def _apply_project_scope(auth: Mapping[str, Any], inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Return a clouds.yaml entry's auth settings, scoped to another project if the provider inputs name one."""
    wanted = {"project_id": inputs.get("tenantId"), "project_name": inputs.get("tenantName")}
    if not any(wanted.values()):
        return dict(auth)
    kept = {key: value for key, value in auth.items() if key not in _SCOPE}
    return kept | {key: value for key, value in wanted.items() if value}
