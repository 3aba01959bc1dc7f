"""A loaded dump gives the application the results of its source, or is refused with a remedy that works."""

from collections.abc import Iterator

import pytest

from govcloud.errors import InputInvalid
from playbooks.host.backup.import_script import FOOTER, HEADER
from playbooks.host.backup.import_settings import parse_locale
from playbooks.host.source_settings import DatabaseLocale, is_result_setting, is_same_zone
from tests.dr_drills.error_codes import raises_code
from tests.operations.restore.dump_loader import DumpLoader, open_loader
from tests.operations.restore.test_application_database import OTHER, OWN

NEEDS = {"own": {"extensions": ["citext"]}, "other": {}}
EMPTY_PATH = "SELECT pg_catalog.set_config('search_path', '', false);\n"
CASES = """CREATE TABLE public.cases AS SELECT unnest(ARRAY['east', 'west', 'west']) AS unit;
ALTER TABLE public.cases OWNER TO migrator; GRANT ALL ON TABLE public.cases TO web;
ALTER TABLE public.cases ENABLE ROW LEVEL SECURITY;
CREATE POLICY own_unit ON public.cases TO staff USING (unit = 'east');
CREATE POLICY "审计" ON public.cases FOR SELECT TO "审计员", auditor USING (true);
COMMENT ON POLICY "审计" ON public.cases IS 'all rows';
"""


def wrap(script: str, opening: str = EMPTY_PATH) -> bytes:
    return HEADER + (opening + script + "\n").encode() + FOOTER


@pytest.fixture(scope="module")
def opened() -> Iterator[DumpLoader]:
    with open_loader(NEEDS) as loader:
        yield loader


@pytest.fixture
def loader(opened: DumpLoader) -> DumpLoader:
    opened.cluster.server.admin(f"ALTER DATABASE {OWN} RESET ALL; ALTER ROLE {OWN} IN DATABASE {OWN} RESET ALL")
    return opened


@pytest.mark.slow
def test_row_security_follows_the_role_that_the_application_had(loader: DumpLoader) -> None:
    """Nothing is guessed. Another role's policy would have shown all rows."""
    with raises_code(InputInvalid, "dump-invalid", match="--source-role.*migrator.*web.*public.cases"):
        loader.load(wrap(CASES))

    for roles, count in ((["web", "staff"], 1), (["migrator"], 3)):
        loader.load(wrap(CASES), source_roles=roles)
        assert loader.cluster.query(OWN, "SELECT count(*) FROM cases") == count


REFUSED = {
    r"(?s)cases: public\.every_case, public\.count_cases.*CURRENT_USER.*public\.cases, public\.mine": wrap(
        CASES
        + """CREATE VIEW public.every_case AS TABLE public.cases; ALTER TABLE public.every_case OWNER TO migrator;
        CREATE VIEW public.mine WITH (security_invoker) AS SELECT * FROM public.cases WHERE unit = SESSION_USER;
        CREATE FUNCTION public.count_cases() RETURNS int8 SECURITY DEFINER LANGUAGE sql AS 'SELECT count(*) FROM cases';
        CREATE POLICY named ON public.cases USING (unit = CURRENT_USER);"""
    ),
    "(?s)`extensions`.*earthdistance.*does not mention.*migrator": wrap(
        "CREATE EXTENSION earthdistance; " + CASES.replace("web", "www")
    ),
    r"(?s)does not offer.*public\.fetch_fee \(dblink\).*--no-owner": wrap(
        """CREATE EXTENSION dblink; CREATE TABLE public.t (); GRANT ALL ON public.t TO web;
        ALTER TABLE public.t ENABLE ROW LEVEL SECURITY;
        CREATE FUNCTION public.fetch_fee() RETURNS void LANGUAGE plpgsql AS $$BEGIN PERFORM dblink_exec(''); END$$;"""
    ),
    "line 3: .*zh-x-icu.*xx_CN": wrap('CREATE TABLE public.t (name text COLLATE pg_catalog."xx_CN.utf8");'),
    "line 5: .*--encoding=GBK": wrap(
        "SET client_encoding = 'SQL_ASCII'; CREATE TABLE public.t (v text);\nCOPY public.t FROM stdin;\n?\n\\."
    ).replace(b"?", "民政局".encode("gbk")),
    "line 3: .*`time_zone: Asia/Urumqi`": wrap("ALTER DATABASE old SET \"TimeZone\" TO 'Asia/Urumqi';"),
}


@pytest.mark.slow
@pytest.mark.parametrize("why", REFUSED, ids=range(len(REFUSED)))
def test_what_would_give_other_results_is_refused(loader: DumpLoader, why: str) -> None:
    """The operator is not even asked."""
    with raises_code(InputInvalid, "dump-invalid", match=why):
        loader.load(REFUSED[why], review=pytest.fail, source_roles=["web"], declared_zone="Asia/Shanghai")


@pytest.mark.slow
def test_the_collation_that_a_refusal_names_lets_the_dump_load(loader: DumpLoader) -> None:
    """By code point, 张 would come first."""
    dump = wrap(
        "CREATE DATABASE old WITH TEMPLATE = template0 LOCALE_PROVIDER = icu LOCALE = 'C' ICU_LOCALE = 'zh-CN';"
        "CREATE TABLE public.people AS SELECT unnest(ARRAY['张三', '李四', '陈一']) AS name;"
    )
    with raises_code(InputInvalid, "dump-invalid", match="`collation: icu:zh-CN`"):
        loader.load(dump, OTHER)

    loader.deploy(NEEDS | {"other": {"collation": "icu:zh-CN"}})
    loader.load(dump, OTHER)

    assert loader.cluster.query(OTHER, "SELECT string_agg(name, '' ORDER BY name) FROM people") == "陈一李四张三"


@pytest.mark.slow
def test_a_dump_without_settings_is_loaded_with_those_of_the_application(loader: DumpLoader) -> None:
    """Its extension and its owner's schema are found, and nothing stays unlogged. Unused extensions are left out."""
    loader.cluster.server.admin(f"ALTER ROLE {OWN} IN DATABASE {OWN} SET timezone = 'Asia/Shanghai'")
    script = f"""SET client_encoding = 'SQL_ASCII'; CREATE UNLOGGED TABLE visits (id serial); {EMPTY_PATH}
    CREATE SCHEMA ext; CREATE SCHEMA vendor; ALTER SCHEMA vendor OWNER TO vendor; CREATE SCHEMA topology;
    CREATE EXTENSION IF NOT EXISTS citext WITH SCHEMA ext; CREATE EXTENSION postgis_topology WITH SCHEMA topology;
    CREATE EXTENSION regexp; -- the functions of citext call regexp_match, as PostGIS's name postgis_topology
    CREATE TABLE vendor.accounts AS SELECT 'Li李'::ext.citext AS login; CREATE UNLOGGED SEQUENCE public.numbers;
    CREATE FUNCTION public.count_li() RETURNS int8 LANGUAGE plpgsql
        AS $$BEGIN RETURN (SELECT count(*) FROM accounts WHERE login = 'li李'); END$$;
    CREATE MATERIALIZED VIEW public.derived AS SELECT public.count_li(), '2030-01-01 00:00+08'::timestamptz::date AS day;
    COPY topology.layer (id) FROM stdin;\n\\.\nCOPY public.visits (id) FROM stdin;\n7\n\\.
    SELECT pg_catalog.setval('topology.topology_id_seq', 1, false); SELECT pg_catalog.setval('public.numbers', 8, true);
    """

    findings, _ = loader.load(wrap(script, opening=""))

    read = "SELECT concat(derived, count_li(), visits, nextval('numbers')) FROM derived, visits"
    assert loader.cluster.query(OWN, read) == "(1,2030-01-01)1(7)9"
    assert loader.cluster.query(OWN, "SELECT count(*) FROM pg_class WHERE relpersistence = 'u'") == 0
    assert [findings[kind] for kind in ("assumed-zone", "assumed-collation", "off-path", "unlogged", "extension")] == [
        ["Asia/Shanghai"],
        ["C.UTF-8"],
        ["topology"],
        ["visits"],
        ["postgis_topology", "regexp"],
    ]


@pytest.mark.slow
def test_a_role_gets_its_own_settings_and_no_privileged_one(loader: DumpLoader) -> None:
    """They override what the application's role had here. Which role it was matters once there are two."""
    loader.cluster.server.admin(f"ALTER ROLE {OWN} IN DATABASE {OWN} SET datestyle = 'ISO'")
    dump = wrap("""ALTER DATABASE old OWNER TO vendor; ALTER DATABASE old SET "TimeZone" TO 'PRC';
    ALTER DATABASE old SET "app.motto" TO 'it''s; 好'; ALTER DATABASE old SET "postgis.enable_outdb_rasters" TO 'on';
    ALTER ROLE web IN DATABASE old SET "DateStyle" TO 'German'; ALTER ROLE etl IN DATABASE old SET "DateStyle" TO 'SQL';
    CREATE TABLE public.t AS SELECT '2030-01-02'::date::text AS day;""")
    with raises_code(InputInvalid, "dump-invalid", match="--source-role"):
        loader.load(dump)

    loader.load(dump, source_roles=["web"], declared_zone="Asia/Shanghai")

    shown = ", ".join(f"current_setting('{name}', true)" for name in ("app.motto", "postgis.enable_outdb_rasters"))
    read = f"SELECT ARRAY[day, day::date::text, {shown}] FROM t"
    assert loader.cluster.query(OWN, read) == ["02.01.2030", "02.01.2030", "it's; 好", None]


@pytest.mark.parametrize(
    ("options", "collation", "is_exact"),
    [
        ("ENCODING = 'UTF8' LOCALE = 'C'", "C.UTF-8", True),
        ("ENCODING = 'UTF8' LC_COLLATE = 'zh_CN.utf8' LC_CTYPE = 'C'", "zh_CN.UTF-8", True),
        ("ENCODING = 'EUC_CN' LOCALE = 'C'", "zh_CN.UTF-8", False),
        ("LOCALE = 'Chinese (Simplified)_People''s Republic of China.936'", "zh_CN.UTF-8", False),
        ("LOCALE_PROVIDER = builtin LOCALE = 'en_US.UTF-8' BUILTIN_LOCALE = 'C.UTF-8'", "C.UTF-8", True),
        ("LOCALE_PROVIDER = icu LOCALE = 'C' ICU_LOCALE = 'zh_CN'", "icu:zh-CN", True),
    ],
)
def test_a_sources_locale_is_met_by_the_collation_that_it_names(options: str, collation: str, is_exact) -> None:
    """English meets none of them."""
    locale = parse_locale(f"CREATE DATABASE old WITH TEMPLATE = template0 {options};")
    icu = collation.removeprefix("icu:")
    declared = DatabaseLocale(collation) if icu == collation else DatabaseLocale("C.UTF-8", "icu", icu)

    assert locale.name_collation() == (collation, is_exact)
    assert [locale.is_met_by(one) for one in (declared, DatabaseLocale("en_US.UTF-8"))] == [True, False]


def test_zones_and_settings_are_judged_by_their_effect() -> None:
    """China had summer time until 1991."""
    assert [is_same_zone("Asia/Shanghai", name) for name in ("PRC", "Etc/GMT-8", "../x")] == [True, False, False]
    names = ("DateStyle", "app.unit", "role", "synchronous_commit", "govcloud.watch", "plpgsql.variable_conflict")
    assert [name for name in names if is_result_setting(name)] == ["DateStyle", "app.unit"]
