"""Runs a site's Glance API."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import glance.api.v2.router
import glance_store._drivers.filesystem
import keystonemiddleware.auth_token
import MySQLdb
from glance.common import wsgi_app

from govlab import web

if TYPE_CHECKING:
    from govlab.zygote import ServiceProcessSpec


def serve(spec: ServiceProcessSpec) -> None:
    """Serve one site's Glance API until the process is killed."""
    os.environ["OS_GLANCE_CONFIG_DIR"] = spec.etc
    web.serve(wsgi_app.init_app(), spec)
