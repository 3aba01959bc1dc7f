"""Schemas that others wrote go through a cut-over and a roll-back, with pg_dump as the judge."""

import gzip

import pytest

from playbooks.host.flows.migration import open_migration
from tests.playbooks.host.flows.conftest import build_wave, create_database, dump_database
from tests.repository.sources import ROOT

pytestmark = pytest.mark.slow
SCHEMAS = ROOT / ".venv/tools/schemas"
ZABBIX = """
INSERT INTO history SELECT itemid, {step}, random(), 0 FROM items WHERE itemid % 7 = 0;
UPDATE hosts SET description = '泉州 {step}'; DELETE FROM triggers WHERE triggerid % 50 = {step}
"""
OSMOSIS = """
INSERT INTO nodes SELECT {step} * 10000 + n, 1, 1, now(), 1, hstore('name', '泉州' || n),
    ST_SetSRID(ST_Point(118 + random(), 24 + random()), 4326) FROM generate_series(1, 2000) n;
UPDATE nodes SET geom = ST_Translate(geom, 0.001, 0), tags = tags || 'moved=>{step}' WHERE id % 3 = 0;
DELETE FROM nodes WHERE id % 11 = {step}
"""


@pytest.mark.parametrize(
    ("files", "extensions", "writes"),
    [
        (("schema.sql.gz", "images.sql.gz", "data.sql.gz"), (), ZABBIX),
        (("pgsnapshot_schema_0.6.sql",), ("postgis", "hstore"), OSMOSIS),
    ],
    ids=["zabbix", "osmosis-postgis"],
)
def test_dumps_are_equal_after_each_switch(server, files, extensions, writes):
    """Rows are written before the start, before the cut-over and before the roll-back."""
    if not (SCHEMAS / files[0]).exists():
        pytest.skip("needs the schemas: make tools")
    source, target = create_database(server, "SELECT"), create_database(server, "SELECT")
    for side in (source, target):
        side.run(";".join(["SELECT", *(f"CREATE EXTENSION {name}" for name in extensions)]), "postgres")
    for name in files:
        content = (SCHEMAS / name).read_bytes()
        source.run((gzip.decompress(content) if name.endswith(".gz") else content).decode())
    source.run(writes.format(step=1))
    with open_migration(build_wave(source, target), is_starting=True) as migration:
        assert migration.start_copy()["rows"] > 1000
        for step, writer, side in ((2, source, migration.new), (3, target, migration.old)):
            writer.run(writes.format(step=step))
            migration.switch_to(side)
            assert dump_database(source) == dump_database(target)
    source.run(writes.format(step=4))
    assert dump_database(source) != dump_database(target)
