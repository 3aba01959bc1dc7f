"""The secrets of the departments' applications: which exist, how they are generated, and which hosts receive them."""

import json
import re
from collections.abc import Iterator, Mapping
from secrets import SystemRandom, token_hex
from string import ascii_lowercase, ascii_uppercase, digits
from typing import Any

from stacks.passwords import generate_password
from topology.derived.applications import PROBE_DATABASE, ResolvedNeed, list_applications
from topology.model import Cloud

PROBE_SECRET_NAME = f"application/{PROBE_DATABASE}"
LOGIN_PASSWORD = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{15,127}")
"""The form of a database password or S3 secret key. It is written unquoted into the platform's configuration files."""
GENERATED_SECRET_BYTES = 32
SHORTEST_SECRET_LINE = 8
"""The minimum length for a single line of a multi-line secret to be redacted from output.

Shorter lines, such as a closing brace, are too common.
"""
# An object store may itself be named `application`. The names of its accounts are `operator`, or contain a hyphen.
_APPLICATION_SECRET_NAME = re.compile(
    r"application/(?!operator$)\w+|(application-certificate|external-system|alert-receiver)/.+\..+"
)
_PRIVATE_KEY = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----(.*?)-----END", re.DOTALL)


def is_application_secret(name: str) -> bool:
    """Return whether the named secret belongs to an application or an outside system, and so is not rotated."""
    return _APPLICATION_SECRET_NAME.fullmatch(name) is not None


def generate_secret(need: ResolvedNeed) -> str:
    if need.kind != "secret":
        return generate_password()
    return _generate_alphanumeric(need.spec.length) if need.spec.length else token_hex(GENERATED_SECRET_BYTES)


def _generate_alphanumeric(length: int) -> str:
    """Return a text with both cases and a digit, which password rules ask for. YAML reads it as a string."""
    kinds = (ascii_lowercase, ascii_uppercase, digits)
    while True:
        text = "".join(SystemRandom().choices("".join(kinds), k=length))
        if text[0].isalpha() and all(set(kind) & set(text) for kind in kinds):
            return text


def generate_missing_secrets(cloud: Cloud, known: Mapping[str, str]) -> dict[str, str]:
    """Generate the application passwords and secrets that are missing or unusable in `known`; return them by name."""
    needs = (need for application in list_applications(cloud) for need in application.list_needs())
    return {need.secret_name: generate_secret(need) for need in needs if _is_missing(need, known.get(need.secret_name))}


def _is_missing(need: ResolvedNeed, value: str | None) -> bool:
    if need.provider:
        # The need may have been a given secret earlier, whose value is arbitrary text.
        return not LOGIN_PASSWORD.fullmatch(value or "")
    return need.spec.secret == "generated" and not value  # noqa: S105 - the kind of the secret, not its value


def build_secret_variables(cloud: Cloud, passwords: Mapping[str, str]) -> dict[str, Any]:
    """Return the Ansible variables with the secrets and own certificates of the managed applications."""
    managed = [application for application in list_applications(cloud) if application.is_managed]
    return {
        "application_secrets": {
            one.name: {
                need.key: passwords[need.secret_name]
                for need in one.list_needs("database", "bucket", "folder", "cache", "secret")
                if need.secret_name in passwords
            }
            for one in managed
        },
        "application_certificates": {
            one.name: passwords[one.certificate_secret_name]
            for one in managed
            if one.spec.domain and one.certificate_secret_name in passwords
        },
    }


def list_secret_forms(name: str, value: str) -> Iterator[str]:
    """Yield the variants of a secret that must also be redacted from output: its escaped forms and single lines."""
    if escaped := {json.dumps(value)[1:-1], repr(value)[1:-1]} - {value}:
        yield from sorted(escaped)
    if "\n" in value:
        is_chain = name.startswith("application-certificate/")
        secret_part = "".join(_PRIVATE_KEY.findall(value)) if is_chain else value
        lines = (line.strip() for line in secret_part.splitlines())
        yield from (line for line in lines if len(line) >= SHORTEST_SECRET_LINE and not line.startswith("-----"))
