"""Runs a site's Keystone API."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import keystone.api
import keystone.assignment.backends.sql
import keystone.identity.backends.sql
import keystone.server.backends
import keystone.server.flask.application
import keystone.token.providers.fernet
import MySQLdb
from keystone.server import wsgi

from govlab import keystone_lean, lean, web

if TYPE_CHECKING:
    from govlab.zygote import ServiceProcessSpec


def serve(spec: ServiceProcessSpec) -> None:
    """Serve one site's Keystone API until the process is killed."""
    os.environ["OS_KEYSTONE_CONFIG_DIR"] = spec.etc
    keystone_lean.cache_roles()
    keystone_lean.release_provider_connections()
    lean.load_policies_once()
    web.serve(wsgi.initialize_public_application(), spec)
