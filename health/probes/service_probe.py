"""Loads the HTTP requests and SQL statements that test the demo application (`kind: app`) from its YAML file."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import LiteralString

import yaml

SERVICE_PROBE_FILE = Path(__file__).resolve().parents[2] / "examples" / "certificates" / "service-probe.yaml"


@dataclass(frozen=True)
class ServiceRequests:
    """The HTTP API of the demo application: its paths, the test form, and the field names in its responses.

    Paths may contain `{number}` and `{key}`. The values of `form` may contain `{key}` and `{label}`.
    """

    submit_path: str
    form: Mapping[str, str]
    scan_field: str
    receipt_path: str
    scan_path: str
    number_field: str
    accepting_site_field: str
    answering_site_field: str
    error_field: str
    indeterminate_error: str


@dataclass(frozen=True)
class ServiceStatements:
    """The SQL that finds and deletes test records. `has_number` and `delete_by_keys` always return one row."""

    has_number: LiteralString
    list_keys_by_label: LiteralString
    delete_by_label: LiteralString
    delete_by_keys: LiteralString


@dataclass(frozen=True)
class ServiceProbe:
    """How to write, read and delete test records in a service of `kind: app`."""

    http: ServiceRequests
    sql: ServiceStatements


@cache
def load_service_probe() -> ServiceProbe:
    """Load the probe definition shipped with the demo application. Its SQL is trusted, as no topology can change it."""
    document = yaml.safe_load(SERVICE_PROBE_FILE.read_text(encoding="utf-8"))
    return ServiceProbe(ServiceRequests(**document["http"]), ServiceStatements(**document["sql"]))
