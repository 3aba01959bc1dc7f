"""Gives an application the rows that its role could see in the source of a dump.

The application owns every loaded table, and policies bind an owner only if they are forced. A dump does not say which
of its roles was the application's, so wherever that decides what it sees, the operator must name it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from playbooks.host.backup.import_splitter import DumpObstacle
from playbooks.host.source_settings import ROLE_NAME_READERS

IMPORTER = "govcloud_importer"
NAME = r'(?:(?:"[^"]*")+|[\w$]+)'
BUILT_IN_ROLES = {"postgres", "public", "pg_database_owner"}
# A view or a rule reads with its owner's rights, and so does a function that is SECURITY DEFINER.
SURVEY = f"""
SELECT json_build_object('role_name_readers', (SELECT coalesce(json_object_agg(relation, is_policy), '{{}}')
    FROM ({ROLE_NAME_READERS}) AS readers),
'tables', (SELECT coalesce(json_object_agg(c.oid::regclass, json_build_object('is_forced', relforcerowsecurity,
    'views', ARRAY(SELECT DISTINCT v.oid::regclass::text FROM pg_depend JOIN pg_rewrite r ON objid = r.oid
        JOIN pg_class v ON v.oid = ev_class WHERE (classid, refclassid, refobjid) = (r.tableoid, c.tableoid, c.oid)
        AND NOT EXISTS (SELECT FROM pg_options_to_table(v.reloptions)
            WHERE CASE option_name WHEN 'security_invoker' THEN option_value::bool END)),
    'functions', ARRAY(SELECT p.oid::regproc::text FROM pg_proc p WHERE prosecdef AND p.oid >= 16384 AND (
        prosrc ~* ('(^|\\W)' || regexp_replace(c.relname, '\\W', '.', 'g') || '($|\\W)')
        OR EXISTS (SELECT FROM pg_depend
            WHERE (classid, objid, refclassid, refobjid) = (p.tableoid, p.oid, c.tableoid, c.oid))))
)), '{{}}') FROM pg_class c WHERE relrowsecurity));
"""  # noqa: S608 - constants


def split_names(text: str) -> tuple[str, ...]:
    """Return the identifiers of a qualified name or a list, as PostgreSQL reads them."""
    names = re.findall(NAME, text)
    return tuple(name[1:-1].replace('""', '"') if name.startswith('"') else name.lower() for name in names)


class DumpRoles:
    """The roles that a dump names. `given` are those whose rights the application had, with its login first."""

    def __init__(self, application: str, given: Sequence[str]) -> None:
        self._application, self.given = application, given
        self._owners: dict[tuple[str, ...], str] = {}
        self.named: set[str] = set()
        self.current, self._has_role_policies = "", False
        self.decided_by_role: list[str] = []
        """The policies and settings that apply to only some roles."""

    @property
    def own(self) -> Sequence[str]:
        """The application's roles, if they are known. A dump of its present database names it itself."""
        return self.given or [role for role in [self._application] if role in self.named]

    def is_only_role(self, role: str) -> bool:
        return self.named - BUILT_IN_ROLES <= {role}

    def record_owner(self, name: str, owner: str) -> None:
        """Record the owner of a relation, given its name as the dump has it."""
        parts = split_names(name)
        self._owners[parts] = owner

    def translate_policy_roles(self, policy: str, roles: Iterable[str]) -> tuple[str, bool]:
        """Return the role that a policy gets, and whether it is kept. The importer's policies are dropped with it."""
        self.named.update(roles := set(roles))
        self.decided_by_role.append(policy)
        self._has_role_policies = True
        is_kept = not roles.isdisjoint({*self.own, "public"})
        return f'"{self._application}"' if is_kept else IMPORTER, is_kept

    def list_tables_to_force(self, survey: Mapping[str, Any]) -> list[str]:
        """Return the tables whose policies bound the application only because it did not own them."""
        tables = survey["tables"].items()
        return [name for name, table in tables if not table["is_forced"] and self._find_owner(name) not in self.own]

    def list_obstacles(self, survey: Mapping[str, Any]) -> Iterator[DumpObstacle]:
        """Yield each reason why the application would see other rows than in the source. `survey` is from SURVEY."""
        tables, named = survey["tables"], ", ".join(sorted(self.named - {"public"})[:20])
        unforced, forcing = (
            [name for name in tables if not tables[name]["is_forced"]],
            self.list_tables_to_force(survey),
        )
        if self.given and self.named.isdisjoint(self.given):
            yield DumpObstacle("role-absent", 0, named)
        elif ownerless := [name for name in unforced if not self._find_owner(name)]:
            yield DumpObstacle("owner-unknown", 0, ", ".join(ownerless[:20]))
        elif not self.own and (undecided := [*unforced, *self.decided_by_role]):
            yield DumpObstacle("role-unknown", 0, f"{named} ({', '.join(undecided[:20])})")
        else:
            for name in unforced:
                is_bound, owner = name in forcing, self._find_owner(name)
                others = [view for view in tables[name]["views"] if (self._find_owner(view) != owner) != is_bound]
                if others := others + (tables[name]["functions"] if is_bound else []):
                    yield DumpObstacle("policy-bypassed", 0, f"{name}: {', '.join(others)}")
            # Forced policies bind another role's view too, but they are that role's policies.
            for name in sorted(tables.keys() - unforced) if self._has_role_policies else ():
                others = [view for view in tables[name]["views"] if self._find_owner(view) not in self.own]
                if others := others + ([] if self._find_owner(name) in self.own else tables[name]["functions"]):
                    yield DumpObstacle("policy-bypassed", 0, f"{name}: {', '.join(others)}")
            bound = (tables.keys() - unforced) | {*forcing}
            readers = [
                name for name, is_policy in survey["role_name_readers"].items() if name in bound or not is_policy
            ]
            if readers and self._application not in self.own[:1]:
                yield DumpObstacle("role-name", 0, ", ".join(sorted(readers)[:20]))

    def _find_owner(self, name: str) -> str:
        """A dump from before 2018 sets the search path for each schema, and leaves the names unqualified."""
        parts = split_names(name)
        return self._owners.get(parts) or self._owners.get(parts[1:], "")
