"""Swaps staged tables with a live database's, so that an interruption leaves all of the old state or all of the new.

The plan is first written to a table, which reaches the next primary too. The statement that swaps the tables also
renames that one, so its name says whether the swap has happened.
"""

from __future__ import annotations

import json
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress

import pymysql

from playbooks.host.files import hold_lock, try_lock
from playbooks.host.mysql.accounts import end_sessions, lock_account
from playbooks.host.mysql.programs import (
    StoredProgram,
    create_programs,
    drop_programs,
    read_collation,
    read_programs,
    set_collation,
)
from playbooks.host.mysql.server import Server, quote
from playbooks.host.mysql.settings import RUNTIME, Database, ToolFailed

STAGING, JOURNAL, LOADER = "govcloud_loading", "govcloud_swap", "govcloud_loader"
LOCK = RUNTIME / "put-back.lock"
LOCK_WAIT_S = 60
"""How long a statement of the swap waits for an operator's session, while the application is locked out."""


@contextmanager
def open_staging(live: Server) -> Iterator[None]:
    """Provide an empty database STAGING and its account LOADER. Afterwards, complete or undo the block's swap."""
    with hold_lock(LOCK):
        _clean_up()
        try:
            live.run(f"CREATE DATABASE {STAGING}")
            live.run(f"CREATE USER IF NOT EXISTS {LOADER}@localhost")
            live.run(f"GRANT ALL ON {STAGING}.* TO {LOADER}@localhost")
            yield
        except BaseException:
            with suppress(pymysql.Error):  # that is left to `recover_put_back`
                _clean_up()
            raise
        if failures := _clean_up():
            raise ToolFailed("programs", f"the tables are in place, but {failures}")


def recover_put_back() -> None:
    """On the primary, complete or undo a put-back that was killed, and unlock its application's account."""
    with try_lock(LOCK) as is_held:
        if is_held and (failures := _clean_up()):
            raise ToolFailed("programs", f"after an interrupted put-back, {failures}")


def swap_tables(
    live: Server,
    scratch: Server,
    database: Database,
    table: str,
    names: tuple[Sequence[str], Sequence[str]],
    finish: Callable[[], None],
) -> list[str]:
    """Replace tables with the staged ones, and return the name of the database that keeps them, if any.

    `names` are those of the old and the new tables. `finish` is called when the application can no longer write.
    """
    old, new = names
    name, collation = database.name, read_collation(live, database.name)
    kept = f"govcloud_kept_{time.strftime('%Y%m%d_%H%M%S', time.gmtime())}_{name}"[:64]
    present = read_programs(live, name, table)
    # A table with a trigger cannot move to another database, and a view may have the name of a new table.
    obstacles = [one for one in present if one.kind == "TRIGGER" or (one.kind == "VIEW" and one.name in new)]
    outcomes = {
        "undone": (obstacles, obstacles, collation),
        "done": (present, read_programs(scratch, name, table), collation if table else read_collation(scratch, name)),
    }
    live.run("SET lock_wait_timeout = %s", LOCK_WAIT_S)
    live.run(f"CREATE DATABASE {JOURNAL}")
    live.run(f"CREATE TABLE {JOURNAL}.pending (id int PRIMARY KEY, plan longtext)")
    live.run(f"INSERT {JOURNAL}.pending SET id = 1, plan = %s", json.dumps([name, database.user, kept, outcomes]))
    if old:
        live.run(f"CREATE DATABASE {quote(kept)}")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):  # the application would wait for the recovery
        signal.signal(number, signal.SIG_IGN)
    lock_account(live, database.user)
    finish()
    drop_programs(live, name, obstacles)
    moves = [f"{quote(name, one)} TO {quote(kept, one)}" for one in old]
    moves += [f"{quote(STAGING, one)} TO {quote(name, one)}" for one in new]
    live.run(f"RENAME TABLE {', '.join([*moves, f'{JOURNAL}.pending TO {JOURNAL}.done'])}")
    return [kept] if old else []


def _clean_up() -> str:
    """Finish the journal's swap and remove the staged tables. Describe the programs that could not be created."""
    with Server() as live:
        databases, failures = {name for (name,) in live.run("SHOW DATABASES")}, ""
        live.run("SET lock_wait_timeout = %s", LOCK_WAIT_S)
        if JOURNAL in databases:
            failures = _finish_swap(live)
            live.run(f"DROP DATABASE {JOURNAL}")
        if STAGING in databases:
            end_sessions(live, LOADER)
            live.run(f"DROP USER IF EXISTS {LOADER}@localhost")
            live.run(f"DROP DATABASE {STAGING}")
        return failures


def _finish_swap(live: Server) -> str:
    if (outcome := live.read_value(f"SHOW TABLES FROM {JOURNAL}")) == "pending":
        # The server may still be running the swap of a killed client. Only one of the two statements can succeed.
        live.run(f"RENAME TABLE {JOURNAL}.pending TO {JOURNAL}.undone")
        outcome = "undone"
    if not (outcome and (rows := live.run(f"TABLE {quote(JOURNAL, outcome)}"))):
        return ""
    name, user, kept, outcomes = json.loads(rows[0][1])
    *lists, collation = outcomes[outcome]
    replaced, wanted = ([StoredProgram(*one) for one in programs] for programs in lists)
    names, failures = {one[:2] for one in (*replaced, *wanted)}, ""
    if (present := [one for one in read_programs(live, name) if one[:2] in names]) != wanted:
        drop_programs(live, name, present)
        failures = create_programs(live, name, wanted)
    set_collation(live, name, collation)
    live.run("ALTER USER %s ACCOUNT UNLOCK", user)
    if not live.run("SELECT 1 FROM information_schema.tables WHERE table_schema = %s LIMIT 1", kept):
        live.run(f"DROP DATABASE IF EXISTS {quote(kept)}")
    return failures
