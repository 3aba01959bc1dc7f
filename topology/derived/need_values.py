"""The names of the variables that an application receives in its templates and from `govcloud app credentials`."""

from topology.derived.applications import DeclaredApplication, NeedKind

APPLICATION_VALUE = "app"
MARK_VALUE = "mark"
APPLICATION_FIELDS = ("name", "dns_name", "domain", "url", "port", "site", "host", "address")
NEED_FIELDS: dict[NeedKind, tuple[str, ...]] = {
    "database": ("host", "port", "name", "user", "password", "sslmode", "sslrootcert", "url", "jdbc_url"),
    "bucket": ("endpoint", "bucket", "access_key", "secret_key", "region", "ca_file"),
    "folder": ("path",),
    "cache": ("host", "port", "password", "url"),
    "secret": (),
    "application": ("url",),
}
"""The template fields of each kind of `needs` entry. A secret is a plain string, so it has none."""
TRUST_STORE_FILE, TRUST_STORE_PASSWORD = "ca.p12", "changeit"
"""The exported CA as a Java key store, beside `sslrootcert`. It has nothing secret, but must have a password."""


def list_template_values(application: DeclaredApplication) -> dict[str, tuple[str, ...]]:
    """Return the variables available to an application's templates, each with the names of its fields."""
    needs = {need.key: NEED_FIELDS[need.kind] for need in application.list_needs() if need.kind}
    return {**needs, APPLICATION_VALUE: APPLICATION_FIELDS}
