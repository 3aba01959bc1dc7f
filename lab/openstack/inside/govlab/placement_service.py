"""Runs a site's Placement API."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import keystonemiddleware.auth_token
import MySQLdb
import placement.deploy
import placement.handler
from placement import wsgi

from govlab import lean, web

if TYPE_CHECKING:
    from govlab.zygote import ServiceProcessSpec


def serve(spec: ServiceProcessSpec) -> None:
    """Serve one site's Placement API until the process is killed."""
    os.environ["OS_PLACEMENT_CONFIG_DIR"] = spec.etc
    lean.load_policies_once()
    web.serve(wsgi.init_application(), spec)
