"""Clients of an application's database, folder and cache. They do not open govcloud's state, which could migrate it."""

import itertools
import json
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread

import psycopg
import pymysql

from govcloud.errors import OutsideFailed
from govcloud.polling import wait_until
from tests.lab.application_city import ApplicationCity
from tests.lab.mysql_city import ask_cache


class DatabaseClient:
    """Connects through the proxies with the files that `app credentials` wrote into `folder`."""

    def __init__(self, engine: str, folder: Path) -> None:
        self.engine, self.ca_file = engine, str(folder / "ca.crt")
        self.values = json.loads((folder / "values.json").read_text())["db"]
        self.addresses = itertools.cycle(self.values["addresses"])

    def connect(self):
        if self.engine == "postgresql":
            return psycopg.connect(self.values["multi_host_url"], autocommit=True)
        return pymysql.connect(
            **{key: self.values[key] for key in ("port", "user", "password")},
            host=next(self.addresses),
            database=self.values["name"],
            ssl={"ca": self.ca_file, "check_hostname": False},
            autocommit=True,
            read_timeout=30,
        )

    def execute(self, statement: str) -> set[int]:
        with self.connect() as connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return {number for (number,) in cursor.fetchall()} if cursor.description else set()

    def write(self, number: int) -> None:
        self.execute(f"INSERT INTO ledger VALUES ({number})")

    def read(self) -> set[int]:
        return self.execute("SELECT id FROM ledger")


class FolderClient:
    """Writes at an active site, and reads at the DR site."""

    def __init__(self, city: ApplicationCity, application: str, path: str, user: str) -> None:
        self.city, self.application = city, application
        self.shell = ("runuser", "-u", user, "--", "env", "-C", path, "sh", "-ec")

    def execute(self, line: str, site: str = "south") -> str:
        return self.city.run_on(f"{self.application}-{site}-1", *self.shell, line)

    def write(self, number: int) -> None:
        self.execute(f"echo {number} | dd of={number}.txt")

    def read(self) -> set[int]:
        return set(map(int, self.execute("ls *.txt | xargs -n 20 -P 4 cat", "away").split()))


class CacheClient:
    def __init__(self, city: ApplicationCity) -> None:
        self.city = city

    def write(self, number: int) -> None:
        if ask_cache(self.city, "south", f"SET ledger-{number} 1") != ["+OK"]:
            raise ConnectionError

    def select_present(self, numbers: list[int]) -> set[int]:
        answers = ask_cache(self.city, "south", *(f"EXISTS ledger-{number}" for number in numbers))
        return {number for number, answer in zip(numbers, answers, strict=True) if answer == ":1"}


@contextmanager
def keep_writing(write: Callable[[int], None], first: int, interval_s: float) -> Iterator[dict[int, float]]:
    """Yield the time of each acknowledged number. A write must succeed before the block, and another after it."""
    acknowledged, stop = {}, Event()

    def write_numbers() -> None:
        for number in itertools.takewhile(lambda _: not stop.wait(interval_s), itertools.count(first)):
            with suppress(psycopg.Error, pymysql.Error, OSError, OutsideFailed):
                write(number)
                acknowledged[number] = time.time()

    (writer := Thread(target=write_numbers, daemon=True)).start()
    try:
        assert wait_until(lambda: acknowledged, 60, 0.2)
        yield acknowledged
        count = len(acknowledged)
        assert wait_until(lambda: len(acknowledged) > count, 60, 0.2)
    finally:
        stop.set()
        writer.join(150)
