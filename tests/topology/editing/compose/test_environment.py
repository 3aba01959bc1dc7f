"""The vendor's logins become the needs' values, and none of their secrets reaches the entry."""

from pathlib import Path

import jinja2
import pytest

from tests.topology.editing.compose.deliveries import APP, import_entry, import_file, list_refusals, write_delivery

PASSWORD = "made@up-2027"
SERVERS = {
    "db": {
        "image": "docker.io/library/postgres:17",
        "container_name": "shop-db",
        "environment": {"POSTGRES_USER": "shop", "POSTGRES_PASSWORD": PASSWORD},
    },
    "sql": {"image": "mysql", "environment": {"MYSQL_ROOT_PASSWORD": "root", "MYSQL_DATABASE": "crm"}},
    "redis": {"image": "redis:8", "command": "redis-server --requirepass hunter"},
    "minio": {"image": "quay.io/minio/minio"},
}
LOGIN = "{{ db.user }}:{{ db.password }}"


def import_variables(folder: Path, variables: dict[str, str], servers=SERVERS) -> tuple[dict, dict]:
    entry = import_entry(write_delivery(folder, servers | {"app": APP | {"environment": variables}}))
    return entry["program"]["containers"]["app"]["environment"], entry.get("needs")


@pytest.mark.parametrize(
    ("written", "template"),
    [
        ("postgres://shop:made%40up-2027@db/shop?pool=5", f"postgres://{LOGIN}@db/{{{{ db.name }}}}?pool=5"),
        (f"postgresql+psycopg://shop:{PASSWORD}@db:5432/shop", f"postgresql+psycopg://{LOGIN}@db:5432/{{{{ db.name }}}}"),
        ("jdbc:mysql://sql:3306/crm?user=root&password=root", "jdbc:mysql://sql:3306/{{ sql.name }}?user={{ sql.user }}&password={{ sql.password }}"),
        ("root:root@tcp(sql:3306)/crm?parseTime=true", "{{ sql.user }}:{{ sql.password }}@tcp(sql:3306)/{{ sql.name }}?parseTime=true"),
        (f"host=db user=shop password='{PASSWORD}' dbname=shop", "host=db user={{ db.user }} password={{ db.password }} dbname={{ db.name }}"),
        ("Server=sql;Database=crm;User Id=root;Password=root", "Server=sql;Database={{ sql.name }};User Id={{ sql.user }};Password={{ sql.password }}"),
        ("redis://default:hunter@redis:6379/2", "redis://:{{ redis.password }}@redis:6379/2"),
        ("redis:6379,password=hunter", "redis:6379,password={{ redis.password }}"),
        ("http://minioadmin:minioadmin@minio:9000/scans", "http://{{ minio.access_key }}:{{ minio.secret_key }}@minio:9000/{{ minio.bucket }}"),
        (f"-Xmx1g -Dstore.pw={PASSWORD}", "-Xmx1g -Dstore.pw={{ db.password }}"),
        ("hunter", "{{ redis.password }}"),
        *((kept, kept) for kept in ("redis://redis", "https://db.example/shop", "admin@db", "shop", "/root/shop")),
    ],
)  # fmt: skip
def test_connection_string_gets_the_login_of_its_need(written: str, template: str, tmp_path: Path) -> None:
    assert import_variables(tmp_path, {"A": written})[0] == {"A": template}


def test_separate_variables_get_the_login_of_their_server(tmp_path: Path) -> None:
    """One word is the user, the password and the database, and also has unrelated uses."""
    servers = {"db": {"image": "postgres", "environment": {"POSTGRES_PASSWORD": "postgres"}}}
    names = ("DB_TYPE", "APP_DBUSER", "APP_DBPASS", "PGDATABASE", "SITE_NAME", "OLD_DB_USER", "OLD_DB_PASSWORD")
    variables = dict.fromkeys(names, "postgres") | {"APP_DBHOST": "db", "OLD_DB_HOST": "10.1.1.1"}

    found, needs = import_variables(tmp_path, variables, servers)

    assert {name: text for name, text in found.items() if text != variables[name]} == {
        "APP_DBUSER": "{{ db.user }}",
        "APP_DBPASS": "{{ db.password }}",
        "PGDATABASE": "{{ db.name }}",
        "OLD_DB_PASSWORD": "{{ old_db_password }}",
    }
    assert needs == {"db": {"database": "postgresql", "address": "db:5432"}, "old_db_password": {"secret": "given"}}


def test_object_store_variables_get_the_values_of_the_bucket(tmp_path: Path) -> None:
    variables = {"AWS_S3_ENDPOINT_URL": "http://minio:9000", "AWS_STORAGE_BUCKET_NAME": "scans"}
    variables |= {"AWS_ACCESS_KEY_ID": "minioadmin", "AWS_SECRET_ACCESS_KEY": "minioadmin"}

    found, needs = import_variables(tmp_path, variables, {"minio": SERVERS["minio"], "buckets": {"image": "minio/mc"}})

    assert list(found.values())[1:] == ["{{ minio.bucket }}", "{{ minio.access_key }}", "{{ minio.secret_key }}"]
    assert needs == {"minio": {"bucket": "object-store", "address": "minio:9000"}}


def test_address_is_the_name_and_port_that_the_clients_use(tmp_path: Path) -> None:
    """A need has one name, so the rarer one is replaced."""
    variables = {"DB_HOST": "shop-db", "DB_PORT": "5433", "A": "postgres://shop-db", "B": "postgres://db"}

    found, needs = import_variables(tmp_path, variables)

    assert (needs["db"]["address"], found["B"]) == ("shop-db:5433", "postgres://shop-db")


@pytest.mark.parametrize(
    ("name", "value", "kind"),
    [
        ("ADMIN_PASSWORD", "123456", "generated"), ("ADMIN_PASSWORD", "admin", "generated"), ("jwt.secret", "abc", "generated"),
        ("AUTH_SALT", "put your phrase here", "generated"), ("PASSWORD_ADMIN", "Made-up-7", "generated"),
        ("ADMIN_PASSWORD", PASSWORD, "generated"), ("API_KEY", "abcdef", "generated"),
        ("SMTP_PASSWORD", "letters", "given"), ("APP_KEY", "base64:bWFkZXVw", "given"),
        ("QUEUE", "amqp://guest:guest@10.1.1.1", "given"), ("OPTIONS", "--password=letters", "given"),
        ("SECURE_COOKIE", "true", None), ("AUTH", "ldap", None), ("TLS_KEY", "/certs/Server.key", None),
        ("PASSWORD_MIN_LENGTH", "12", None), ("PASSWORD_HASHER", "argon2id", None), ("SMTP_PASSWORD", "", None),
    ],
)  # fmt: skip
def test_other_secret_becomes_a_need_of_its_own(name: str, value: str, kind: str | None, tmp_path: Path) -> None:
    """The administrator does not get the database's password, even if the vendor used one for both."""
    found, needs = import_variables(tmp_path, {name: value})

    key = name.lower().replace(".", "_")
    assert (found[name], needs.get(key)) == ((f"{{{{ {key} }}}}", {"secret": kind}) if kind else (value, None))


def test_containers_that_shared_a_secret_still_share_it(tmp_path: Path) -> None:
    services = {"a": APP | {"environment": {"SECRET": "same"}}, "b": APP | {"environment": {"PEER_TOKEN": "same"}}}

    containers = import_entry(write_delivery(tmp_path, services))["program"]["containers"]

    assert [one["environment"] for one in containers.values()] == [
        {"SECRET": "{{ secret }}"},
        {"PEER_TOKEN": "{{ secret }}"},
    ]


def test_one_placeholder_for_unrelated_secrets_gives_each_its_own(tmp_path: Path) -> None:
    """Otherwise the mail server would be sent the key that signs sessions."""
    names = ("SECRET_KEY", "ADMIN_PASSWORD", "SMTP_PASSWORD", "LDAP_PASSWORD")

    found, needs = import_variables(tmp_path, dict.fromkeys(names, "changeme"), {})

    assert found == {name: f"{{{{ {name.lower()} }}}}" for name in names}
    assert [need["secret"] for need in needs.values()] == ["generated", "generated", "given", "given"]


def test_braces_in_a_value_reach_the_container_unchanged(tmp_path: Path) -> None:
    value = "{{ db.password }} {{{title}}} {% x %} {# y\nz"

    assert jinja2.Template(import_variables(tmp_path, {"A": value})[0]["A"]).render() == value


@pytest.mark.parametrize(
    ("service", "files", "expected"),
    [
        ({"command": ["serve", PASSWORD]}, {}, "services.app.command: this command has a secret"),
        ({"entrypoint": "serve --token=Made-up-7"}, {}, "services.app.entrypoint: this entrypoint has a secret"),
        ({"volumes": ["./a.ini:/a.ini"]}, {"a.ini": f"[db]\nlogin = {PASSWORD}"}, "a.ini:2 services.app.volumes.0: this file has a secret"),
        ({"volumes": ["./conf:/conf:ro"]}, {"conf/a.yml": "password: Made-up-7"}, "a.yml:1 services.app.volumes.0: this file has a secret"),
        ({"environment": {"A": "postgres://a:b@db/shop?token=Made-up-7"}}, {}, "environment.A: A has a secret besides"),
        ({"environment": {"A": "postgres://db/one", "B": "postgres://db/two"}}, {}, "services.db: a need has one database"),
    ],
)  # fmt: skip
def test_secret_that_cannot_be_replaced_is_refused_unquoted(
    service: dict, files: dict, expected: str, tmp_path: Path
) -> None:
    (refusal,) = list_refusals(write_delivery(tmp_path, SERVERS | {"app": APP | service}, files))

    assert expected in refusal
    assert "made" not in refusal.lower()


def test_login_that_is_built_into_the_image_is_reported(tmp_path: Path) -> None:
    """So are the server's options, which the cloud's service does not get."""
    server = SERVERS["sql"] | {"build": "db", "command": "--lower_case_table_names=1"}
    services = {"sql": server, "app": APP | {"environment": {"DB_HOST": "sql", "DB_USER": "root"}}}

    build, login, options = (
        one.message.en for one in import_file(write_delivery(tmp_path, services))[1].findings.values()
    )

    assert "no variable passes {{ sql.password }}, {{ sql.name }} " in login
    assert build.endswith("image are not used")
    assert options.endswith("not applied: lower_case_table_names")
