"""Gives a wave's new database the settings that the application's results depend on in the old one.

The time zone and the search path are not among these: every session of a flow needs them, and SchemaPair copies them.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

import psycopg
from psycopg import sql

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import APPLICATION_SETTINGS, CLIENT, FlowEndpoint, FlowProblem, FlowSpec
from playbooks.host.source_settings import is_result_setting

# The server's values come first, and the most specific of the stored ones last. This client chose its own encoding.
SETTINGS = """
SELECT lower(name), setting FROM (
    SELECT name, setting, 0::oid AS setrole, 0::oid AS setdatabase FROM pg_settings
    WHERE context = 'user' AND name !~ '[.]|^client_encoding$'
    UNION ALL SELECT option_name, option_value, setrole, setdatabase
    FROM pg_db_role_setting, pg_options_to_table(setconfig), pg_database d
    WHERE datname = current_database() AND setdatabase IN (0, d.oid) AND setrole IN (0, datdba)
) AS settings ORDER BY setrole, setdatabase
"""


def read_result_settings(endpoint: FlowEndpoint) -> dict[str, str]:
    """Return the settings of the database's owner. A flow's own sessions override some, so this opens another."""
    conninfo, options = f"{endpoint.conninfo} {CLIENT}", "-c search_path=pg_catalog"
    with psycopg.connect(conninfo, password=endpoint.password, options=options) as session:
        found: dict[str, str] = dict(session.execute(SETTINGS).fetchall())
    return {name: found[name] for name in found.keys() - APPLICATION_SETTINGS.keys() if is_result_setting(name)}


@dataclass(frozen=True)
class ResultSettings:
    """The values that the new database lacks."""

    missing: dict[str, str]

    @classmethod
    def compare(cls, flow: FlowSpec) -> ResultSettings:
        old, new = read_result_settings(flow.source), read_result_settings(flow.target)
        return cls({name: value for name, value in sorted(old.items()) if new.get(name) != value})

    def list_problems(self, target: Connection) -> Iterator[FlowProblem]:
        """Yield a problem for each locale that the new server lacks."""
        for name, value in (one for one in self.missing.items() if one[0].startswith("lc_")):
            try:
                with target.transaction(force_rollback=True):
                    target.execute("SELECT set_config(%s, %s, true)", [name, value])
            except psycopg.errors.InvalidParameterValue:
                yield FlowProblem("setting-unavailable", f"{name} = {value}")

    def store(self, privileged: Connection) -> None:
        """Only a superuser can store an application's own settings, such as app.region."""
        for name, value in self.missing.items():
            names = sql.Identifier(privileged.info.dbname), sql.Identifier(name)
            privileged.execute(sql.SQL("ALTER DATABASE {} SET {} = {}").format(*names, value))
