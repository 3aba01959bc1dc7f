"""Generates small PostgreSQL schemas with data from a seed, using the features that dumps and restores can get wrong.

An unprivileged owner can run every statement. `application_view.py` describes the result.
"""

import os
import random
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import Any

import psycopg

FEATURES = (
    *("time-zone", "formats", "other-settings", "search-path", "database-collation", "mixed-case", "extension"),
    *("column-collation", "domain", "generated", "identity", "shared-sequence", "keyless", "dropped-column"),
    *("inheritance", "partitions", "unlogged", "large-objects", "zone-expressions", "foreign-key", "not-valid"),
    *("function", "view", "materialized-view", "trigger", "always-trigger", "index", "comment"),
    *("policy", "forced-policy"),
)
UNITS = ("east", "west")
"""Every row belongs to one of these. A policy shows the rows of the unit in the setting `app.unit`."""
NAMES = (
    "'a'",
    "'B'",
    "'b'",
    "'é'",
    "'张三'",
    "'阿城'",
    "'王'",
    "''",
    "'it''s'",
    "E'x\\n\\\\.\\n'",
    "E'\\\\N\\t'",
    "NULL",
)
MOMENTS = ("'2026-01-01 07:30+08'", "'2026-01-01 09:00+08'", "'2026-02-03 23:59:59.999999+00'", "'1988-06-01 00:30+09'")
VALUES = {
    "numeric": ("1.10", "-0.000001", "1e30", "'NaN'"),
    "float8": ("0.1::float8 + 0.2", "'-0'", "'Infinity'", "'5e-324'"),
    "real": ("1.2345678", "'NaN'"),
    "bytea": ("'\\x005c27'", "''"),
    "date": ("'2026-02-03'", "'0044-03-15 BC'", "'infinity'"),
    "timestamp": ("'2026-03-04 05:06:07.000008'",),
    "timetz": ("'23:59:59+08'",),
    "interval": ("'-1 day +2 hours'", "'-1 year -2 mons'", "'-1 day -00:00:01'"),
    "tstzrange": ("'[2026-01-01 00:00+08,2026-02-03 00:00+08)'", "'empty'"),
    "jsonb": ("""'{"费": 1.10, "a": [null]}'""", "'null'"),
    "json": ("""'{"a":1,  "a":2}'""",),
    "xml": ("XMLPARSE(CONTENT 'a<b/>')",),
    "text[]": ("ARRAY['NULL', NULL, '{']", "'[0:0]={a}'"),
    "char(4)": ("'a '", "'泉'"),
    "money": ("12.34",),
    "inet": ("'192.0.2.1/24'",),
    "bool": ("true", "false"),
}
SETTINGS = {
    "time-zone": {"TimeZone": ("'Asia/Shanghai'", "'America/St_Johns'")},
    "formats": {
        "DateStyle": ("'SQL, DMY'", "'German'", "'ISO, YMD'"),
        "IntervalStyle": ("sql_standard", "iso_8601"),
        "bytea_output": ("escape",),
        "default_text_search_config": ("'pg_catalog.simple'",),
    },
    "other-settings": {"extra_float_digits": ("0", "-3"), "work_mem": ("'5MB'",), "app.region": ("'泉州'",)},
}


@dataclass
class RandomTable:
    """A generated table. `values` has the SQL values for each column that an INSERT names; `id` is not among them.

    `children` are its partitions and inheritance children, at any depth.
    """

    schema: str
    bare_name: str
    values: dict[str, tuple[str, ...]] = field(default_factory=dict)
    children: list[str] = field(default_factory=list)
    is_partitioned: bool = False
    is_unlogged: bool = False
    has_key: bool = True

    @property
    def name(self) -> str:
        return self.derive_name("")

    def derive_name(self, suffix: str) -> str:
        """Return the qualified and quoted name of this table with a suffix."""
        return f'"{self.schema}"."{self.bare_name}{suffix}"'

    def build_insert(self, rng: random.Random, unit: str, target: str = "") -> str:
        """Return an INSERT of one row. Under a policy, `app.unit` must be `unit`."""
        row = {column: rng.choice(values) for column, values in self.values.items()} | {"unit": f"'{unit}'"}
        return f"INSERT INTO {target or self.name} ({', '.join(row)}) VALUES ({', '.join(row.values())})"


@dataclass
class RandomSchema:
    """A generated database. `collation` is an ICU locale, or empty for C.UTF-8; `settings` has SQL values."""

    seed: int
    features: frozenset[str]
    collation: str = ""
    settings: dict[str, str] = field(default_factory=dict)
    tables: list[RandomTable] = field(default_factory=list)
    statements: list[str] = field(default_factory=list)

    @property
    def script(self) -> str:
        """The SQL that the owner runs in a session that began after `create_database`."""
        return "".join(f"{statement};\n" for statement in self.statements)

    def create_database(self, admin: psycopg.Connection[Any], name: str, owner: str) -> None:
        """Create an empty database with this schema's collation and settings."""
        icu = f"LOCALE_PROVIDER icu ICU_LOCALE '{self.collation}'" if self.collation else ""
        admin.execute(f"CREATE DATABASE {name} OWNER {owner} TEMPLATE template0 ENCODING UTF8 LOCALE 'C.UTF-8' {icu}")
        for setting, value in self.settings.items():
            admin.execute(f"ALTER DATABASE {name} SET {setting} = {value}")


def list_seeds(count: int) -> range:
    """Return the seeds of a property test. GOVCLOUD_TEST_SCHEMAS=COUNT or FIRST:COUNT selects others."""
    first, _, number = os.environ.get("GOVCLOUD_TEST_SCHEMAS", str(count)).rpartition(":")
    return range(int(first or 0), int(first or 0) + int(number))


def generate_schema(seed: int, without: Collection[str] = (), share: float = 0.4) -> RandomSchema:
    """Return the schema of a seed. It has each of FEATURES, except those in `without`, with the probability `share`."""
    assert set(without) <= set(FEATURES)
    rng = random.Random(seed)
    features = frozenset(feature for feature in FEATURES if rng.random() < share and feature not in without)
    return _SchemaBuilder(RandomSchema(seed, features), rng).build()


class _SchemaBuilder:
    """Writes the statements of one schema: types, tables with rows, and then what depends on them."""

    def __init__(self, schema: RandomSchema, rng: random.Random) -> None:
        self.schema, self.rng, self.features = schema, rng, schema.features
        self.namespace = "public"
        if "search-path" in self.features:
            self.namespace = "Case Files" if "mixed-case" in self.features else "office"

    def add(self, *statements: str) -> None:
        self.schema.statements += statements

    def build(self) -> RandomSchema:
        self.choose_settings()
        self.add_types()
        kinds = [kind for kind in ("inheritance", "partitions", "unlogged") if kind in self.features]
        names = ["Users", "order", "案件 a.b*", "It's"] if "mixed-case" in self.features else ["fees", "pay", "t", "v1"]
        for kind, name in zip(["plain", *kinds], self.rng.sample(names, 4), strict=False):
            self.add_table(RandomTable(self.rng.choice(("public", self.namespace)), name), kind)
        # Policies come last, because they hide rows from the owner's own statements.
        for feature, add_feature in (
            ("foreign-key", self.add_foreign_key),
            ("not-valid", self.add_unvalidated_check),
            ("function", self.add_function),
            ("view", self.add_view),
            ("materialized-view", self.add_materialized_view),
            ("trigger", self.add_trigger),
            ("index", self.add_index),
            ("comment", lambda table: self.add(f"COMMENT ON TABLE {table.name} IS '说明; it''s'")),
            ("policy", self.add_policy),
        ):
            if feature in self.features:
                add_feature(self.rng.choice(self.schema.tables))
        return self.schema

    def choose_settings(self) -> None:
        for feature, settings in SETTINGS.items():
            if feature in self.features:
                for name in self.rng.sample(list(settings), self.rng.randint(1, len(settings))):
                    self.schema.settings[name] = self.rng.choice(settings[name])
        if self.namespace != "public":
            self.schema.settings["search_path"] = f'"{self.namespace}", public'
            self.add(f'CREATE SCHEMA "{self.namespace}"')
        if "database-collation" in self.features:
            self.schema.collation = self.rng.choice(("zh-CN", "en-US"))

    def add_types(self) -> None:
        if "extension" in self.features:
            self.add("CREATE EXTENSION citext")
        if "domain" in self.features:
            self.add(
                "CREATE TYPE mood AS ENUM ('好', 'bad')",
                "ALTER TYPE mood ADD VALUE 'fair' BEFORE 'bad'",
                "CREATE DOMAIN positive AS int DEFAULT 1 CHECK (VALUE > 0)",
            )
        if "column-collation" in self.features:
            self.add("CREATE COLLATION pinyin (provider = icu, locale = 'zh')")
        if "shared-sequence" in self.features:
            self.add(f"CREATE SEQUENCE receipts {self.rng.choice(('START 100', 'INCREMENT -1', 'INCREMENT 7'))}")
        if "zone-expressions" in self.features:  # declared immutable, as applications do to index it
            self.add(
                "CREATE FUNCTION day_of(t timestamptz) RETURNS date IMMUTABLE LANGUAGE plpgsql"
                " AS 'BEGIN RETURN t::date; END'"
            )

    def choose_columns(self, table: RandomTable) -> list[str]:
        rng, features = self.rng, self.features
        keys = ["serial"]
        if "identity" in features:
            keys = ["int GENERATED ALWAYS AS IDENTITY", "bigint GENERATED BY DEFAULT AS IDENTITY (INCREMENT -2)"]
        if "shared-sequence" in features:
            keys.append("bigint DEFAULT nextval('receipts')")
        collations = ("pinyin", '"en-x-icu"', '"C"') if "column-collation" in features else ('"default"',)
        typed = {f"name text COLLATE {rng.choice(collations)}": NAMES, "paid timestamptz": MOMENTS}
        typed |= {f"c{n} {kind}": (*VALUES[kind], "NULL") for n, kind in enumerate(rng.sample(list(VALUES), 2))}
        for feature, columns in {
            "domain": {"mood mood": ("'好'", "'bad'"), "size positive": ("DEFAULT", "9")},
            "extension": {"login citext": ("'Li'", "'wang'")},
            "large-objects": {"scan oid": ("lo_from_bytea(0, 'a scan')", "lo_create(0)", "NULL")},
        }.items():
            typed |= columns if feature in features else {}
        table.values = {column.split()[0]: values for column, values in typed.items()}
        columns = [f"id {rng.choice(keys)} NOT NULL", "unit text NOT NULL", *typed]
        if "dropped-column" in features:
            columns.insert(1, "gone int")
        if "generated" in features:
            columns.append("letters int GENERATED ALWAYS AS (length(name)) STORED")
        if "zone-expressions" in features:
            columns.append("day date GENERATED ALWAYS AS (day_of(paid)) STORED CHECK (day = paid::date)")
        return columns

    def add_table(self, table: RandomTable, kind: str) -> None:
        rng, columns, clause = self.rng, self.choose_columns(table), ""
        table.is_partitioned, table.is_unlogged = kind == "partitions", kind == "unlogged"
        table.has_key = "keyless" not in self.features or rng.random() < 0.5
        if table.has_key:
            columns.append("PRIMARY KEY (id, unit)")
        if table.is_partitioned:
            clause = rng.choice(("PARTITION BY LIST (unit)", "PARTITION BY HASH (id)"))
        self.add(f"CREATE {'UNLOGGED ' * table.is_unlogged}TABLE {table.name} ({', '.join(columns)}) {clause}")
        if "dropped-column" in self.features:
            self.add(f"ALTER TABLE {table.name} DROP gone")
        if kind in {"partitions", "inheritance"}:
            table.children = [table.derive_name("_1"), table.derive_name("_2")]
        if table.is_partitioned:
            bounds = [f"FOR VALUES WITH (MODULUS 2, REMAINDER {n})" for n in range(2)]
            bounds = ["FOR VALUES IN ('east')", "DEFAULT"] if "LIST" in clause else bounds
            for child, bound in zip(table.children, bounds, strict=True):
                self.add(f"CREATE TABLE {child} PARTITION OF {table.name} {bound}")
        if kind == "inheritance":
            self.add_heirs(table, has_identity="IDENTITY" in columns[0])
        for number in range(rng.randint(2, 5)):
            target = rng.choice((table.name, *table.children)) if kind == "inheritance" else ""
            self.add(table.build_insert(rng, UNITS[number % 2], target))
        self.schema.tables.append(table)

    def add_heirs(self, table: RandomTable, *, has_identity: bool) -> None:
        key, parents = ", PRIMARY KEY (id, unit)" * table.has_key, (table.name, table.children[0])
        for child, parent in zip(table.children, (table.name, self.rng.choice(parents)), strict=True):
            self.add(f"CREATE TABLE {child} (extra int DEFAULT 5{key}) INHERITS ({parent})")
            if has_identity:  # a child does not inherit it
                sequence = f"pg_get_serial_sequence({_quote(table.name)}, 'id')"
                self.add(f"ALTER TABLE {child} ALTER id SET DEFAULT nextval({sequence})")

    def add_foreign_key(self, table: RandomTable) -> None:
        """Add a table of notes on the rows of `table`. With `not-valid`, one older note has no such row."""
        if not table.has_key:
            return
        notes = RandomTable(table.schema, "notes", {"name": NAMES, "paid": MOMENTS})
        kind, is_valid = "UNLOGGED " * table.is_unlogged, "not-valid" not in self.features
        notes.is_unlogged, only = table.is_unlogged, "" if table.is_partitioned else "ONLY"
        self.add(
            f"CREATE {kind}TABLE {notes.name} (id serial PRIMARY KEY, unit text, name text, paid timestamptz, about int8)",
            f"INSERT INTO {notes.name} (about, unit) SELECT id, unit FROM {only} {table.name} ORDER BY id LIMIT 2",
            f"INSERT INTO {notes.name} (about, unit) VALUES ({'NULL' if is_valid else 9999}, 'east')",
            f"ALTER TABLE {notes.name} ADD FOREIGN KEY (about, unit) REFERENCES {table.name} (id, unit)"
            f" ON DELETE CASCADE {'' if is_valid else 'NOT VALID'}",
        )
        self.schema.tables.append(notes)

    def add_unvalidated_check(self, table: RandomTable) -> None:
        self.add(
            f"INSERT INTO {table.name} (unit, name) VALUES ('east', 'from before the rule')",
            f"ALTER TABLE {table.name} ADD CONSTRAINT short_name CHECK (length(name) < 15) NOT VALID",
        )

    def add_function(self, table: RandomTable) -> None:
        """The body finds its table and operators by the search path. `application_view` calls it."""
        match = "login = 'li'" if "login" in table.values else "name < 'b'"
        self.add(
            "CREATE FUNCTION count_matches() RETURNS bigint STABLE LANGUAGE plpgsql"
            f' AS $$BEGIN RETURN (SELECT count(*) FROM "{table.bare_name}" WHERE {match}); END$$'
        )

    def add_view(self, table: RandomTable) -> None:
        self.add(
            "CREATE FUNCTION fee(bigint) RETURNS int LANGUAGE sql AS 'SELECT 10'",
            f"CREATE VIEW bills AS SELECT id, fee(id), paid::date AS day, rank() OVER (ORDER BY name) FROM {table.name}",
        )

    def add_materialized_view(self, table: RandomTable) -> None:
        shown = "min(paid)::text || ' ' || (max(paid) - min(paid))::text || ' ' || (count(*) / 3::float8)::text"
        self.add(
            f"CREATE MATERIALIZED VIEW daily AS SELECT paid::date AS day, count(*), min(name), {shown} AS shown"
            f" FROM {table.name} GROUP BY 1 WITH {self.rng.choice(('', '', '', 'NO'))} DATA"
        )
        if self.schema.statements[-1].endswith("WITH  DATA") and self.rng.random() < 0.5:
            self.add("CREATE MATERIALIZED VIEW busiest AS SELECT max(count) FROM daily")

    def add_trigger(self, table: RandomTable) -> None:
        """A load that fired the trigger would change the names."""
        self.add(
            "CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql"
            " AS $$BEGIN NEW.name := left(NEW.name, 5) || '!'; RETURN NEW; END$$",
            f"CREATE TRIGGER stamp BEFORE INSERT ON {table.name} FOR EACH ROW EXECUTE FUNCTION stamp()",
        )
        if "always-trigger" in self.features:
            self.add(f"ALTER TABLE {table.name} ENABLE {self.rng.choice(('ALWAYS', 'REPLICA'))} TRIGGER stamp")

    def add_index(self, table: RandomTable) -> None:
        key = "day_of(paid)" if "zone-expressions" in self.features else "lower(name)"
        self.add(f"CREATE INDEX by_key ON {table.name} ({key}) WHERE unit = 'east'")

    def add_policy(self, table: RandomTable) -> None:
        self.add(
            f"CREATE POLICY own_unit ON {table.name} USING (unit = current_setting('app.unit', true))",
            f"ALTER TABLE {table.name} ENABLE ROW LEVEL SECURITY",
        )
        if "forced-policy" in self.features:
            self.add(f"ALTER TABLE {table.name} FORCE ROW LEVEL SECURITY")


def _quote(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
