"""Customises a site's cloned Keystone database with its own region, endpoints, passwords and keys."""

from pathlib import Path

from lab.openstack.database import run_sql
from lab.passwords import LabPasswords, generate_fernet_key, keystone_hash, write_private
from lab.services import SERVICES
from lab.site import LabSite

KEY_REPOSITORIES = ("fernet", "credential")
# Formatting into SQL is safe here: names, service types and addresses are validated and cannot contain quotes.
REGION_SQL = "insert ignore into region (id, description, extra) values ('{region}', '', '{{}}');"
ENDPOINT_SQL = (
    "update endpoint join service on endpoint.service_id = service.id "
    "set endpoint.url = '{url}', endpoint.region_id = '{region}' where service.type = '{kind}';"
)
PASSWORD_SQL = (
    "update password join local_user on password.local_user_id = local_user.id "  # noqa: S105 - a statement template
    "set password.password_hash = '{hash}' where local_user.name in ({names});"
)


def set_site_identity(site: LabSite, passwords: LabPasswords) -> None:
    """Create the site's Keystone keys and update its database; the update is repeated only if its address changes."""
    for repository in KEY_REPOSITORIES:
        _make_keys(site.state / repository)
    done = site.state / "personal"
    mark = f"{site.name} {site.address}\n"
    if not done.exists() or done.read_text() != mark:
        run_sql(site.socket, catalog_sql(site) + password_sql(passwords))
        write_private(done, mark)


def _make_keys(repository: Path) -> None:
    """Create any missing key of a Keystone key repository: 1 is the primary key, 0 the staged key."""
    repository.mkdir(mode=0o700, exist_ok=True)
    for key in ("0", "1"):
        if not (repository / key).exists():
            write_private(repository / key, generate_fernet_key())


def catalog_sql(site: LabSite) -> str:
    """Return the SQL that sets the site's region and endpoints in the service catalog."""
    endpoints = (ENDPOINT_SQL.format(url=site.url(s), region=site.name, kind=s.kind) for s in SERVICES)
    rows = ["use keystone;", REGION_SQL.format(region=site.name), *endpoints, "delete from region where id = 'REGION';"]
    return "\n".join(rows) + "\n"


def password_sql(passwords: LabPasswords) -> str:
    """Return the SQL that sets the administrator's and the services' passwords."""
    services = ", ".join(f"'{service.name}'" for service in SERVICES if service.name != "keystone")
    return "\n".join(
        [
            PASSWORD_SQL.format(hash=keystone_hash(passwords.admin), names="'admin'"),
            PASSWORD_SQL.format(hash=keystone_hash(passwords.service), names=services),
        ],
    )
