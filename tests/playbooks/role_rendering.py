"""Renders the roles' variables and templates for the hosts of a small cloud, without running Ansible."""

from typing import Any

import yaml
from jinja2 import Environment, StrictUndefined

from inventories.derive import derive_inventory
from playbooks.controller.plays import PLAYBOOKS_DIR
from tests.inventories import clouds

ROLES = PLAYBOOKS_DIR / "roles"
VARIABLES = derive_inventory(clouds.hosts()).variables


def read_role(role: str, part: str) -> Any:
    """Return a role's tasks, vars or defaults, not rendered."""
    return yaml.safe_load((ROLES / role / part / "main.yml").read_text())


def render_text(role: str, text: str, host: str, **changed: Any) -> str:
    """Render a text once; variables that are templates themselves must be given in `changed`."""
    environment = Environment(trim_blocks=True, undefined=StrictUndefined)
    environment.filters.update(hash=lambda *_: "", b64encode=str)
    variables = {"ansible_managed": "", **read_role(role, "defaults"), **VARIABLES[host], **changed}
    return environment.from_string(text).render(variables)


def render_template(role: str, template: str, host: str, **changed: Any) -> str:
    return render_text(role, (ROLES / role / "templates" / template).read_text(), host, **changed)
