"""Mistakes by which one department could take a shared MySQL service from the others.

They are used like those of tenant_accidents.py, and are bounded in the same way.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from functools import partial
from threading import Event, Thread
from typing import Any

import pymysql

Connect = Callable[[], Any]
TABLE = "TABLE accident (id serial PRIMARY KEY, counter int DEFAULT 0, data longblob)"
OTHER_ENGINE = (
    "SET default_storage_engine = MyISAM",
    "CREATE TABLE accident (topic int, post int AUTO_INCREMENT, PRIMARY KEY (topic, post))",
)
FORCE_APPLIER_ERROR = """SET sql_log_bin = OFF; CREATE TABLE govcloud_probe.`{0}` (id int PRIMARY KEY);
    SET sql_log_bin = ON; DROP TABLE govcloud_probe.`{0}`"""
"""Root drops a table that the replicas never had."""


@contextmanager
def keep_session(statements: Sequence[str], connect: Connect) -> Iterator[None]:
    """Run statements in the background until one fails, and leave the session open."""
    ended = Event()

    def run() -> None:
        with suppress(pymysql.Error):
            for statement in statements:
                if not ended.is_set():
                    session.query(statement)

    try:
        with closing(connect()) as session:
            (worker := Thread(target=run)).start()
            try:
                yield
            finally:
                ended.set()
                worker.join()
    finally:
        with closing(connect()) as cleaner:
            cleaner.query("DROP TABLE IF EXISTS accident")


@contextmanager
def leak_prepared_statements(connect: Connect) -> Iterator[None]:
    """Prepare more statements than the server allows. They are sent together, as a round trip each would be slow."""
    with closing(connect()) as session:
        session.query("DROP PROCEDURE IF EXISTS accident")
        body = "".join(f"PREPARE s{number} FROM 'DO 1';" for number in range(17_000))
        session.query(f"CREATE PROCEDURE accident() BEGIN {body} END")
    try:
        with keep_session(["CALL accident()"], connect):
            yield
    finally:
        with closing(connect()) as session:
            session.query("DROP PROCEDURE accident")


def build_applier_error() -> str:
    return FORCE_APPLIER_ERROR.format(f"unreplicated_{time.time_ns()}")


def add_rows(count: int) -> list[str]:
    return ["INSERT INTO accident (data) VALUES (REPEAT(RANDOM_BYTES(1024), 1024))"] * count


COUNT_UP = "UPDATE accident SET counter = counter + 1"
ACCIDENTS = {
    "other-engine": partial(keep_session, OTHER_ENGINE),
    "prepared-statements": leak_prepared_statements,
    "memory": partial(keep_session, [f"SET @v{number} = REPEAT('x', 32 << 20)" for number in range(24)]),
    "temporary-tables": partial(keep_session, [f"CREATE TEMPORARY {TABLE}", *add_rows(300)]),
    "logs": partial(keep_session, [f"CREATE {TABLE}", *add_rows(1), *[COUNT_UP] * 150]),
    "large-transaction": partial(keep_session, [f"CREATE {TABLE}", *add_rows(40), COUNT_UP]),
    "idle-transaction": partial(keep_session, [f"CREATE {TABLE}", "BEGIN", *add_rows(1)]),
    "table-lock": partial(keep_session, [f"CREATE {TABLE}", "LOCK TABLES accident WRITE"]),
}
