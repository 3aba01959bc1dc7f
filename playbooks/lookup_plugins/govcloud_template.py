"""The Ansible lookup `govcloud_template`: `ansible.builtin.template` without its deep copy of all variables."""

from __future__ import annotations

from typing import Any

from ansible.plugins.lookup import template

DOCUMENTATION = template.DOCUMENTATION


class SharedVariables(dict[str, Any]):
    def __deepcopy__(self, _memo: dict[int, Any]) -> dict[str, Any]:
        return dict(self)


class LookupModule(template.LookupModule):
    """Renders a template of a role, which must not modify the lists and mappings in its variables.

    The copy took two fifths of the CPU of Ansible's workers. It includes the secrets of all hosts, so its total cost
    grew with the square of their number.
    """

    def run(self, terms: list[str], variables: Any = None, **options: Any) -> list[str]:
        rendered: list[str] = super().run(terms, SharedVariables(variables), **options)
        return rendered
