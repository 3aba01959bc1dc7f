"""Makes a data flow's target tables read-only for everyone but the flow, whose sessions fire no ordinary triggers.

Privileges cannot do this, because the flow writes as the tables' owner. The triggers refuse a write only while the flow
has a recent heartbeat, because nothing connects to the target of a removed flow to drop them.
"""

from __future__ import annotations

from collections.abc import Iterable

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.tables import FlowTable

TRIGGER = "govcloud_read_only"
FUNCTION = """
CREATE OR REPLACE FUNCTION govcloud_flows.refuse_write() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog
AS $$BEGIN
    IF EXISTS (SELECT FROM govcloud_flows.records WHERE value -> 'origins' ? (TG_TABLE_SCHEMA || '.' || TG_TABLE_NAME)
        AND (value ->> 'heartbeat')::bigint / 1e6 > extract(epoch FROM now() - interval '5 minutes'))
    THEN
        RAISE read_only_sql_transaction USING HINT = 'Change the rows at the source of the flow.',
            MESSAGE = format('%I.%I is read-only, because a data flow writes it', TG_TABLE_SCHEMA, TG_TABLE_NAME);
    END IF;
    RETURN NULL;
END$$
"""
# A partition's statement triggers do not fire for a write through its parent, but its row triggers do.
_EVENTS = {
    f"{TRIGGER}_rows": "AFTER INSERT OR UPDATE OR DELETE ON {} FOR EACH ROW",
    f"{TRIGGER}_truncate": "BEFORE TRUNCATE ON {}",
}
# An external system need not grant the TRIGGER privilege.
_MISSING = """
SELECT relation, wanted FROM unnest(%s::text[]) AS relation, unnest(%s::text[]) AS wanted
WHERE has_table_privilege(relation, 'TRIGGER')
    AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = relation::regclass AND tgname = wanted)
"""


def guard_tables(target: Connection, tables: Iterable[FlowTable]) -> None:
    """Create the triggers on the tables that lack them."""
    names = [table.quoted_name for table in tables]
    for table, trigger in target.execute(_MISSING, [names, list(_EVENTS)]).fetchall():
        events = _EVENTS[trigger].format(table)
        target.execute(f"CREATE TRIGGER {trigger} {events} EXECUTE FUNCTION govcloud_flows.refuse_write()")
