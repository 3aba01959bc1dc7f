"""The servers in a compose file that the cloud replaces with its own services, and how their images are configured."""

from collections.abc import Mapping
from typing import NamedTuple


class Engine(NamedTuple):
    """A kind of server. `need` is the key of its entry under `needs`, and `kind` that of the cloud's service.

    `similar_images` need the operator's confirmation. `clients` only set the server up, so they are left out.
    `topic` matches the names of an application's variables that are about such a server.
    `settings` maps each template field of the need to a pattern for the image's own variables, and `defaults` to
    the value that the image accepts without one.
    """

    need: str
    kind: str
    port: int
    images: tuple[str, ...]
    topic: str
    settings: Mapping[str, str]
    defaults: Mapping[str, str]
    similar_images: tuple[str, ...] = ()
    clients: tuple[str, ...] = ()


_DATABASE = r"(?<![A-Z])(?:DB|SQL)|DB(?![A-Z])|DATABASE|DATASOURCE|JDBC"
ENGINES = {
    "postgresql": Engine(
        "database",
        "postgresql",
        5432,
        ("postgres", "postgresql", "postgis"),
        rf"{_DATABASE}|POSTGRES|(?<![A-Z])PG",
        {
            "user": r"POSTGRES(QL)?_USER(NAME)?",
            "password": r"POSTGRES\w*_PASSWORD",
            "name": r"POSTGRES(_DB|QL_DATABASE)",
        },
        {"user": "postgres"},
    ),
    "mysql": Engine(
        "database",
        "mysql",
        3306,
        ("mysql", "mysql-server", "percona", "percona-server"),
        rf"{_DATABASE}|MYSQL|MARIADB",
        {
            "user": r"(MYSQL|MARIADB)_USER",
            "password": r"(MYSQL|MARIADB)(_ROOT)?_PASSWORD",
            "name": r"(MYSQL|MARIADB)_DATABASE",
        },
        {"user": "root"},
        similar_images=("mariadb",),
    ),
    "redis": Engine(
        "cache",
        "redis",
        6379,
        ("redis", "valkey"),
        r"REDIS|VALKEY|CACHE|BROKER",
        {"password": r"(REDIS|VALKEY)_PASSWORD"},
        {},
    ),
    "minio": Engine(
        "bucket",
        "object-store",
        9000,
        ("minio",),
        r"MINIO|S3|AWS|BUCKET|STORAGE|(?<![A-Z])OSS",
        {"access_key": r"MINIO_(ROOT_USER|ACCESS_KEY)", "secret_key": r"MINIO_(ROOT_PASSWORD|SECRET_KEY)"},
        {"access_key": "minioadmin", "secret_key": "minioadmin"},
        clients=("mc", "minio-client"),
    ),
}
DATA_SERVERS = frozenset({
    *(image for engine in ENGINES.values() for image in (*engine.images, *engine.similar_images)),
    "cassandra", "clickhouse", "clickhouse-server", "couchdb", "elasticsearch", "etcd", "influxdb", "kafka",
    "meilisearch", "mongo", "mongodb", "neo4j", "opensearch", "pgvector", "qdrant", "rabbitmq", "solr", "timescaledb",
    "typesense", "zookeeper",
})  # fmt: skip
"""Images whose files need locks and writes in place, which a replicated folder does not offer."""
