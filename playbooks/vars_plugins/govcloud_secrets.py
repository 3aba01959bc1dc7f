"""The Ansible vars plugin `govcloud_secrets`: supplies the cloud's secrets while a plain run holds its lock."""

from __future__ import annotations

import json
import sys
from functools import lru_cache
from pathlib import Path
from typing import Any

from ansible import constants
from ansible.plugins.vars import BaseVarsPlugin

# Ansible may be installed apart from govcloud.
sys.path.append(str(Path(__file__).resolve().parents[2]))
from playbooks.controller.plugin_processes import LOCK_LINK, VARIABLES_FILE

DOCUMENTATION = """
name: govcloud_secrets
short_description: Supply the certificates and passwords that govcloud's roles need
description:
  - The action C(govcloud_lock) decrypts the secrets into memory. From then until the lock is released, they are
    variables of the group C(all). They are never facts, and never part of the inventory.
  - Ansible does not evaluate them as templates.
extends_documentation_fragment: [vars_plugin_staging]
options:
  stage: {default: task}
"""


class VarsModule(BaseVarsPlugin):  # type: ignore[misc]  # Ansible has no type annotations
    is_stateless = True

    def get_vars(self, _loader: Any, _path: str, entities: list[Any]) -> dict[str, Any]:
        if [entity.name for entity in entities] != ["all"]:
            return {}
        file = Path(constants.DEFAULT_LOCAL_TMP, LOCK_LINK, VARIABLES_FILE)
        return _read_variables(file.resolve()) if file.exists() else {}


@lru_cache(maxsize=1)
def _read_variables(file: Path) -> dict[str, Any]:
    return dict(json.loads(file.read_bytes(), object_hook=lambda value: value.get("__ansible_unsafe", value)))
